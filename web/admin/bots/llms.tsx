import { useEffect, useState } from 'preact/hooks'
import { Alert } from '../../ui/alert.tsx'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { EmptyState } from '../components/section.tsx'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { titleOf } from './bot.ts'
import './bots.css'
import { connectorPath, llmsOf } from './connector.ts'
import { LlmSheet } from './llm-sheet.tsx'
import type { Bots, ConnectionTest, Connector, Connectors } from './types.ts'

/** The LLM endpoints that bots and agent assist can use. */
export function Llms() {
  const t = useWords()
  return (
    <EditableList<Connectors, Connector>
      description="llm.description"
      addLabel="llm.new"
      path="connectors"
      rows={llmsOf}
      nameOf={({ name }) => name}
      pathOf={({ name }) => connectorPath(name)}
      removeWarning="llm.remove_warning"
      empty={add => (
        <EmptyState title={t('llm.empty')} text={t('llm.empty_description')}>
          <button type="button" class="btn primary" onClick={add}>
            {t('llm.new')}
          </button>
        </EmptyState>
      )}
      renderRow={llm => <LlmRow llm={llm} />}
      edit={(llm, onClose, others) => <LlmSheet llm={llm} taken={others.map(({ name }) => name)} onClose={onClose} />}
    />
  )
}

function LlmRow({ llm }: { llm: Connector }) {
  const t = useWords()
  const site = useSite()
  const bots = useResource<Bots>('bots').value?.bots
  const [result, setResult] = useState<ConnectionTest | null>(null)
  const { act, problem, state } = useAction()
  // A result applies only to the settings that were tested.
  useEffect(() => setResult(null), [llm])
  const test = async () => {
    setResult(null)
    setResult(await slowRequest(site, 'POST', `${connectorPath(llm.name)}/test`))
  }
  const { tokens_today: n, daily_tokens: budget } = llm
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'short' })
  const users = [
    ...(bots ?? []).filter(bot => bot.llm === llm.name).map(titleOf),
    ...(llm.assist ? [t('llm.assist')] : []),
  ]
  return (
    <div class="llm-row">
      <p>
        <b>{llm.name}</b> {!llm.on && <span class="tag warn">{t('knowledge.disabled')}</span>}{' '}
        {budget > 0 && n >= budget && <span class="tag danger">{t('llm.budget_spent')}</span>}{' '}
        <span class="muted numeric">{budget > 0 ? t('llm.tokens_of', { n, budget }) : t('llm.tokens', { n })}</span>
      </p>
      <span class="truncate">{[t(`llm.${llm.format}`), llm.model, llm.url].filter(Boolean).join(' · ')}</span>
      {bots && (
        <p class="muted">
          {users.length > 0
            ? t('llm.used_by', { names: new Intl.ListFormat(t.locale).format(users) })
            : t('llm.unused')}
        </p>
      )}
      {llm.last_error && (
        <p class="hint error">
          {t('llm.last_error', { time: time.format(llm.last_error.at_ms), error: llm.last_error.detail })}
        </p>
      )}
      <p class="button-row">
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void act(test)}>
          {t('llm.test')}
        </button>
        <span role="status">
          {state === 'busy' && t('llm.testing')}
          {result?.ok && <span class="tag ok">{t('llm.test_passed', { n: result.ms })}</span>}
        </span>
      </p>
      <Alert text={result && !result.ok ? t('llm.test_failed') : null} detail={result?.error ?? undefined} />
      <ErrorMessage problem={problem} text="llm.test_failed" />
    </div>
  )
}
