import { useEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { randomId } from '../../protocol/outbox.ts'
import { withWords } from '../../ui/page-words.ts'
import { templatesEn } from '../../ui/words/templates-en.ts'
import { templatesZhCN } from '../../ui/words/templates-zh-CN.ts'
import { useScreen } from '../use-screen.ts'
import { normalizeContact } from '../visitor/contact.ts'
import { FormDialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { type Problem, toProblem } from '../visitor/use-action.ts'
import { fillTemplate } from './fill-template.ts'
import './template-dialog.css'

type Template = SiteResponse<'WhatsappTemplate'>

const VALUE_MAX = 1024
const useTemplateWords = withWords(templatesEn, templatesZhCN)
const numberPath = (name: string) => `whatsapp-numbers/${encodeURIComponent(name)}`
const labelOf = ({ name, language }: Template) => `${name} (${language})`

interface Props {
  /** The names of the WhatsApp channels to choose from. */
  numbers: readonly string[]
  /** The recipient. Without it, the dialog asks for a phone number. */
  session?: string
  onClose: () => void
}

/** Lets an agent pick an approved WhatsApp template, fill in its variables, and send it. */
export function TemplateDialog({ numbers, session, onClose }: Props) {
  const t = useTemplateWords()
  const screen = useScreen()
  const { api } = screen.desk
  const [number, setNumber] = useState(numbers[0] ?? '')
  const { templates, problem } = useTemplates(number)
  const [label, setLabel] = useState('')
  const [values, setValues] = useState<Readonly<Record<string, string>>>({})
  const template = templates?.find(one => labelOf(one) === label) ?? templates?.find(one => one.supported)
  // Meta charges for each template, so repeating a request whose response was lost must not send it twice.
  const attempt = useRef({ request: '', key: '' })
  const send = async (data: FormData) => {
    if (!template) return
    const phone = normalizeContact('phone', String(data.get('phone')))
    const open = () => api.write<SiteResponse<'WhatsappSession'>>('POST', `${numberPath(number)}/sessions`, { phone })
    const to = session ?? (await open()).session
    const variables = Object.fromEntries(template.variables.map(name => [name, values[name] ?? '']))
    const body = { name: template.name, language: template.language, variables }
    const request = JSON.stringify([to, body])
    if (attempt.current.request !== request) attempt.current = { request, key: randomId(12) }
    await api.write('POST', `conversations/${to}/templates`, body, attempt.current.key)
    await screen.desk.conversation(to).refresh()
    if (!session) screen.select(to)
  }
  return (
    <FormDialog title={t('picker.title')} action={template ? t('picker.send') : null} onSubmit={send} onClose={onClose}>
      {!session && (
        <label class="field">
          <span>{t('picker.phone')}</span>
          <input class="input" name="phone" type="tel" placeholder="+1 555 010 0199" required data-first />
        </label>
      )}
      {numbers.length > 1 && (
        <label class="field">
          <span>{t('picker.from')}</span>
          <select class="input" value={number} onChange={event => setNumber(event.currentTarget.value)}>
            {numbers.map(name => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      <ProblemAlert problem={problem} />
      <p class="hint" role="status">
        {problem ? '' : t(template ? 'picker.hint' : templates ? 'picker.none' : 'picker.loading')}
      </p>
      {template && (
        <>
          <label class="field">
            <span>{t('picker.template')}</span>
            <select
              class="input"
              value={labelOf(template)}
              onChange={event => {
                setLabel(event.currentTarget.value)
                setValues({})
              }}
            >
              {templates?.map(one => (
                <option key={labelOf(one)} value={labelOf(one)} disabled={!one.supported}>
                  {one.supported ? labelOf(one) : t('picker.unsupported', { name: labelOf(one) })}
                </option>
              ))}
            </select>
          </label>
          {template.variables.map(name => (
            <label class="field" key={name}>
              <span>{t(name.startsWith('media.') ? 'picker.link' : 'picker.value', { name })}</span>
              <input
                class="input"
                inputMode={name.startsWith('media.') ? 'url' : 'text'}
                required
                maxLength={VALUE_MAX}
                dir="auto"
                value={values[name] ?? ''}
                onInput={event => setValues({ ...values, [name]: event.currentTarget.value })}
              />
            </label>
          ))}
          <div class="field">
            <span>{t('picker.preview')}</span>
            <p class="template-preview" dir="auto">
              {fillTemplate(template.text, values)}
            </p>
          </div>
        </>
      )}
    </FormDialog>
  )
}

function useTemplates(number: string): { templates: readonly Template[] | null; problem: Problem | null } {
  const { api } = useScreen().desk
  const [result, setResult] = useState<ReturnType<typeof useTemplates>>({ templates: null, problem: null })
  useEffect(() => {
    let isCurrent = true
    setResult({ templates: null, problem: null })
    void api
      .get<SiteResponse<'WhatsappTemplates'>>(`${numberPath(number)}/templates`)
      .then(
        ({ templates }) => ({ templates, problem: null }),
        async error => ({ templates: null, problem: await toProblem(error) }),
      )
      .then(loaded => isCurrent && setResult(loaded))
    return () => {
      isCurrent = false
    }
  }, [api, number])
  return result
}
