import type { Override, SiteResponse } from '../../api/schemas.ts'
import { timeFormats } from '../../ui/times.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useEmailWords } from './words.ts'

/** The schema has plain strings for `kind` and `state`. */
type QueuedEmail = Override<
  SiteResponse<'Queued'>,
  { kind: 'reply' | 'missed' | 'confirmation' | 'form' | 'transcript'; state: 'gathers' | 'waits' | 'dead' }
>

const PATH = 'mail/queue'

const pathOf = ({ session, number }: QueuedEmail) => `${PATH}/${session}/${number}`

/** The emails that have not left yet, and those that could not be delivered. */
export function Queue() {
  const t = useEmailWords()
  const site = useSite()
  const resource = useResource<Override<SiteResponse<'Queue'>, { emails: readonly QueuedEmail[] }>>(PATH)
  const { act, problem } = useAction()
  const write = (method: 'POST' | 'DELETE', path: string) =>
    void act(() => site.write(method, path, undefined, { changes: [PATH] }))
  const all = resource.value?.emails
  const undelivered = all?.filter(({ state }) => state === 'dead').length ?? 0
  return (
    <details onToggle={event => event.currentTarget.open && void site.load(PATH)}>
      <summary class="email-row">
        <span>
          {t('mail.queue')}
          <small class={undelivered > 0 ? 'hint error' : 'hint'}>
            {all && t('mail.queue_counts', { pending: all.length - undelivered, undelivered })}
          </small>
        </span>
      </summary>
      <div class="email-details">
        <ErrorMessage problem={problem} />
        <AsyncContent path={PATH} resource={resource}>
          {({ emails }) =>
            emails.length === 0 ? (
              <p class="muted">{t('mail.queue_empty')}</p>
            ) : (
              <ul class="rows">
                {emails.map(email => (
                  <li key={`${email.kind} ${pathOf(email)}`}>
                    <Summary email={email} />
                    <span class="actions">
                      <a
                        class="btn ghost small"
                        href={`../console/#all/${email.session}`}
                        target="_blank"
                        rel="noopener"
                      >
                        {t('mail.open')}
                      </a>
                      {email.state === 'dead' && (
                        <>
                          <button
                            type="button"
                            class="btn small"
                            onClick={() => write('POST', `${pathOf(email)}/retry`)}
                          >
                            {t('retry')}
                          </button>
                          <button type="button" class="btn ghost small" onClick={() => write('DELETE', pathOf(email))}>
                            {t('action.remove')}
                          </button>
                        </>
                      )}
                    </span>
                  </li>
                ))}
              </ul>
            )
          }
        </AsyncContent>
      </div>
    </details>
  )
}

function Summary({ email: { kind, state, due_ms, why } }: { email: QueuedEmail }) {
  const t = useEmailWords()
  return (
    <div>
      <b>{t(`mail.kind_${kind}`)}</b>{' '}
      {state === 'dead' ? (
        <span class="tag danger">{t('mail.undelivered')}</span>
      ) : (
        <span class="muted">{t('mail.next_attempt', { time: timeFormats(t.locale).clock(due_ms) })}</span>
      )}
      <span class="truncate" lang="en">
        {why}
      </span>
    </div>
  )
}
