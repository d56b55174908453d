import { useId, useState } from 'preact/hooks'
import { Alert } from '../alert.tsx'
import { useSharedWords } from '../shared-words.ts'
import { buildUrl, curlCommand, type Parameter, type Route, type Schemas } from './document.ts'

/** Sends a request as the signed-in user. Rejects if no node responds. */
export type Send = (url: string, init: RequestInit) => Promise<Response>

interface TryProps {
  route: Route
  schemas: Schemas
  base: string
  send: Send
}

interface TryResponse {
  status: number
  text: string
}

/** A form that takes a route's parameters, sends the request and shows the response. */
export function TryRequest({ route, schemas, base, send }: TryProps) {
  const t = useSharedWords()
  const bodyId = useId()
  const [values, setValues] = useState<Readonly<Record<string, string>>>({})
  const [body, setBody] = useState(() => (route.body ? JSON.stringify(schemas.example(route.body), null, 2) : null))
  const [response, setResponse] = useState<TryResponse | null>(null)
  const [problem, setProblem] = useState<string | null>(null)
  const [isSending, setSending] = useState(false)
  const url = buildUrl(route, values)
  const submit = async () => {
    setProblem(null)
    const syntaxError = body === null ? null : jsonError(body)
    if (syntaxError) return setProblem(t('api.invalid_json', { why: syntaxError }))
    setSending(true)
    const headers: Record<string, string> = body === null ? {} : { 'Content-Type': 'application/json' }
    const init: RequestInit = { method: route.method, headers, ...(body !== null && { body }) }
    await send(url, init).then(
      async result => setResponse({ status: result.status, text: pretty(await result.text()) }),
      () => setProblem(t('api.unreachable')),
    )
    setSending(false)
  }
  const setValue = (name: string, text: string) => setValues({ ...values, [name]: text })
  return (
    <form
      class="api-try"
      onSubmit={event => {
        event.preventDefault()
        if (!isSending) void submit()
      }}
    >
      {route.parameters.map(parameter => (
        <Input
          key={parameter.name}
          parameter={parameter}
          hint={[schemas.type(parameter.schema), parameter.description].filter(Boolean).join('. ')}
          value={values[parameter.name] ?? ''}
          onText={text => setValue(parameter.name, text)}
        />
      ))}
      {body !== null && (
        <div class="field">
          <label for={bodyId} lang={t.language}>
            {t('api.body')}
          </label>
          <textarea
            id={bodyId}
            class="input"
            dir="ltr"
            spellcheck={false}
            rows={Math.min(16, body.split('\n').length + 1)}
            value={body}
            onInput={event => setBody(event.currentTarget.value)}
          />
        </div>
      )}
      <Alert text={problem} />
      {route.takesFile ? (
        <p lang={t.language}>{t('api.file_body_hint')}</p>
      ) : (
        <p class="api-send" lang={t.language}>
          <button type="submit" class="btn primary" aria-disabled={isSending}>
            {t('api.send')}
          </button>
          {route.method !== 'GET' && <span class="muted">{t('api.live_warning')}</span>}
        </p>
      )}
      <output>
        {response && (
          <>
            <b class={response.status < 400 ? '' : 'has-error'}>{response.status}</b>
            {/* biome-ignore lint/a11y/noNoninteractiveTabindex: long responses must be scrollable by keyboard. */}
            {response.text && <pre tabIndex={0}>{response.text}</pre>}
          </>
        )}
      </output>
      <h3 lang={t.language}>{t('api.command')}</h3>
      <pre class="api-command">{curlCommand(route.method, base + url, body)}</pre>
    </form>
  )
}

interface InputProps {
  parameter: Parameter
  hint: string
  value: string
  onText: (text: string) => void
}

function Input({ parameter: { name, required = false, schema }, hint, value, onText }: InputProps) {
  const id = useId()
  const shared = { id, class: 'input', value, required, 'aria-describedby': `${id}-about` }
  return (
    <div class="field">
      <label for={id}>{name}</label>
      {schema.enum ? (
        <select {...shared} onChange={event => onText(event.currentTarget.value)}>
          <option value="" />
          {schema.enum.map(each => (
            <option key={String(each)}>{String(each)}</option>
          ))}
        </select>
      ) : (
        <input {...shared} dir="auto" autocomplete="off" onInput={event => onText(event.currentTarget.value)} />
      )}
      <p class="hint" id={`${id}-about`}>
        {hint}
      </p>
    </div>
  )
}

function jsonError(json: string): string | null {
  try {
    JSON.parse(json)
    return null
  } catch (error) {
    return String((error as Error).message)
  }
}

function pretty(text: string): string {
  try {
    return JSON.stringify(JSON.parse(text), null, 2)
  } catch {
    return text
  }
}
