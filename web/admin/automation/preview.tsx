import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { bodyOf, type Draft, isTimed } from './rule.ts'
import { useRuleWords } from './words.ts'

type Result = SiteResponse<'AutomationPreview'>

/** Shows the error of the rule's time, if it has one. A preview needs no name and no steps. */
const isTimeValid = (form: HTMLFormElement | null) =>
  form?.querySelector<HTMLInputElement>('.duration input')?.reportValidity() ?? true

/** Lists the conversations that the draft matches. The list disappears when the draft changes. */
export function Preview({ draft, isNew }: { draft: Draft; isNew: boolean }) {
  const t = useRuleWords()
  const site = useSite()
  const [last, setLast] = useState<{ draft: Draft; result: Result } | null>(null)
  const { act, problem, state } = useAction()
  const result = last?.draft === draft ? last.result : null
  const path = result?.sessions.length ? `tickets?sessions=${result.sessions.join(',')}` : null
  const tickets = useResource<SiteResponse<'Tickets'>>(path).value?.tickets
  const run = async () => {
    // Matches do not depend on the steps, which may still be incomplete.
    const body = { ...bodyOf(draft), actions: [{ close: '' }] }
    setLast({ draft, result: await site.write<Result>('POST', 'automation-preview', body, { changes: [] }) })
  }
  const titleOf = (session: string, index: number) => {
    const { number, subject } = tickets?.find(ticket => ticket.session === session) ?? {}
    return [number && `#${number}`, subject].filter(Boolean).join(' ') || t('automation.conversation', { n: index + 1 })
  }
  const isOnTime = isTimed(draft.trigger)
  return (
    <>
      <button
        type="button"
        class="btn small align-start"
        aria-disabled={state === 'busy'}
        onClick={event => isTimeValid(event.currentTarget.form) && void act(run)}
      >
        {t('automation.preview')}
      </button>
      <ErrorMessage problem={problem} text="error.preview_failed" />
      <p class="hint" role="status">
        {result &&
          [
            t(isOnTime ? 'automation.matches_open' : 'automation.matches_recent', {
              matched: result.matched,
              checked: result.checked,
            }),
            isNew && isOnTime && !draft.includesExisting && result.matched > 0 && t('automation.matches_unaffected'),
            result.partial && t('automation.partial'),
          ]
            .filter(Boolean)
            .join(' ')}
      </p>
      {result && result.sessions.length > 0 && (
        <ul class="rows">
          {result.sessions.map((session, index) => (
            <li key={session}>
              <a href={`../console/#all/${session}`} target="_blank" rel="noreferrer" dir="auto">
                {titleOf(session, index)}
              </a>
            </li>
          ))}
        </ul>
      )}
    </>
  )
}
