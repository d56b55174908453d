import { useId, useState } from 'preact/hooks'
import { Alert } from '../alert.tsx'
import { useSharedWords } from '../shared-words.ts'
import { buildUrl, curlCommand, type Parameter, type Route, type Schemas } from './document.ts'

/** Asks in the name of who is logged in. Rejects when no node answers. */
export type Send = (address: string, init: RequestInit) => Promise<Response>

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

/** Fills in a route, sends it, and shows what came back. */
export function TryRequest({ route, schemas, base, send }: TryProps) {
  const say = useSharedWords()
  const bodyId = useId()
  const [filled, setFilled] = useState<Readonly<Record<string, string>>>({})
  const [body, setBody] = useState(() => (route.body ? JSON.stringify(schemas.example(route.body), null, 2) : null))
  const [answer, setAnswer] = useState<TryResponse | null>(null)
  const [problem, setProblem] = useState<string | null>(null)
  const [isAsking, setAsking] = useState(false)
  const address = buildUrl(route, filled)
  const go = async () => {
    setProblem(null)
    const fault = body === null ? null : jsonError(body)
    if (fault) return setProblem(say('api.bad_json', { why: fault }))
    setAsking(true)
    const headers: Record<string, string> = body === null ? {} : { 'Content-Type': 'application/json' }
    const init: RequestInit = { method: route.method, headers, ...(body !== null && { body }) }
    await send(address, init).then(
      async told => setAnswer({ status: told.status, text: pretty(await told.text()) }),
      () => setProblem(say('api.no_answer')),
    )
    setAsking(false)
  }
  const fill = (name: string, text: string) => setFilled({ ...filled, [name]: text })
  return (
    <form
      class="api-try"
      onSubmit={event => {
        event.preventDefault()
        if (!isAsking) void go()
      }}
    >
      {route.parameters.map(parameter => (
        <Input
          key={parameter.name}
          parameter={parameter}
          about={[schemas.type(parameter.schema), parameter.description].filter(Boolean).join('. ')}
          value={filled[parameter.name] ?? ''}
          onText={text => fill(parameter.name, text)}
        />
      ))}
      {body !== null && (
        <div class="field">
          <label for={bodyId} lang={say.language}>
            {say('api.body')}
          </label>
          <textarea
            id={bodyId}
            class="in"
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
        <p lang={say.language}>{say('api.file')}</p>
      ) : (
        <p class="api-send" lang={say.language}>
          <button type="submit" class="btn main" aria-disabled={isAsking}>
            {say('api.send')}
          </button>
          {route.method !== 'GET' && <span class="quiet">{say('api.real')}</span>}
        </p>
      )}
      <output>
        {answer && (
          <>
            <b class={answer.status < 400 ? '' : 'is-bad'}>{answer.status}</b>
            {/* biome-ignore lint/a11y/noNoninteractiveTabindex: long answers are scrolled by keys. */}
            {answer.text && <pre tabIndex={0}>{answer.text}</pre>}
          </>
        )}
      </output>
      <h3 lang={say.language}>{say('api.command')}</h3>
      <pre class="api-command">{curlCommand(route.method, base + address, body)}</pre>
    </form>
  )
}

interface InputProps {
  parameter: Parameter
  about: string
  value: string
  onText: (text: string) => void
}

function Input({ parameter: { name, required = false, schema }, about, value, onText }: InputProps) {
  const id = useId()
  const shared = { id, class: 'in', value, required, 'aria-describedby': `${id}-about` }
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
        {about}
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
