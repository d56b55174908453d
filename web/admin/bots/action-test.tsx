import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { Alert } from '../../ui/alert.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { actionPath } from './action-sheet.tsx'
import type { HttpAction } from './types.ts'

type Outcome = SiteResponse<'BotActionTest'>

/** The names of the variables in an action's request, without their fallbacks. */
const variablesOf = ({ url = '', body = '' }: HttpAction) => [
  ...new Set(Array.from(`${url} ${body}`.matchAll(/\{\{([^{}|]+)[^{}]*\}\}/g), ([, name = '']) => name.trim())),
]

/** Sends an action's request with sample values, and shows what a bot would read from the response. */
export function ActionTest({ action, onClose }: { action: HttpAction; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const [variables, setVariables] = useState<Record<string, string>>({})
  const [outcome, setOutcome] = useState<Outcome | null>(null)
  const send = async () => {
    setOutcome(null)
    setOutcome(await slowRequest(site, 'POST', `${actionPath(action.name)}/test`, { variables }))
  }
  return (
    <Sheet
      title={t('http_action.test_title', { name: action.name })}
      submitLabel={t('http_action.test_send')}
      staysOpen
      onClose={onClose}
      save={send}
    >
      {action.method !== 'GET' && <p class="notice">{t('http_action.test_warning')}</p>}
      {variablesOf(action).map(name => (
        <TextField
          key={name}
          label={name}
          required
          maxBytes={200}
          value={variables[name] ?? ''}
          onText={value => setVariables({ ...variables, [name]: value })}
        />
      ))}
      <div role="status">{outcome && <TestOutcome outcome={outcome} />}</div>
    </Sheet>
  )
}

function TestOutcome({ outcome: { status, error, results, body } }: { outcome: Outcome }) {
  const t = useWords()
  if (typeof status !== 'number') return <Alert text={t('http_action.test_failed')} detail={error ?? undefined} />
  const kind = status >= 200 && status < 300 ? 'ok' : status === 404 ? 'warn' : 'danger'
  return (
    <div class="action-test">
      <p>
        <span class={`tag ${kind}`}>{t('http_action.test_status', { status: String(status) })}</span>{' '}
        {kind !== 'ok' && t(`http_action.test_${kind}`)}
      </p>
      {results.map(({ name, value }) => (
        <p key={name}>
          <code>{`{{result.${name}}}`}</code> {value ?? <span class="tag danger">{t('http_action.test_missing')}</span>}
        </p>
      ))}
      {body && <pre>{body}</pre>}
    </div>
  )
}
