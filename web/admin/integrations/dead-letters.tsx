import type { SiteResponse } from '../../api/schemas.ts'
import { timeFormats } from '../../ui/times.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { AsyncContent, EmptyState } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

/** The undelivered events of a webhook or a plug-in. `ownerPath` is its API path. */
export function DeadLetters({ name, ownerPath, onClose }: { name: string; ownerPath: string; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const path = `${ownerPath}/dead`
  const resource = useResource<SiteResponse<'DeadLetters'>>(path)
  const { act, problem } = useAction()
  const changes = [path, ownerPath]
  const replay = (letter?: string) =>
    act(() => site.write('POST', `${ownerPath}/replay`, letter ? { letter } : {}, { changes }))
  const discard = (letter: string) => act(() => site.write('DELETE', `${path}/${letter}`, undefined, { changes }))
  return (
    <Sheet title={t('webhook.undelivered_title', { name })} isWide onClose={onClose}>
      <ErrorMessage problem={problem} />
      <AsyncContent path={path} resource={resource}>
        {({ letters }) =>
          letters.length === 0 ? (
            <EmptyState title={t('webhook.no_undelivered')} />
          ) : (
            <>
              <button type="button" class="btn add-button" onClick={() => void replay()}>
                {t('webhook.resend_all')}
              </button>
              <ul class="rows">
                {letters.map(({ letter, why, at_ms, replays }) => (
                  <li key={letter}>
                    <div>
                      <b>{letter}</b> <span class="muted">{timeFormats(t.locale).ago(at_ms, t('now'))}</span>
                      <span class="truncate" lang={why && !replays ? 'en' : undefined}>
                        {replays ? t('webhook.resending') : why || t('webhook.reason_erased')}
                      </span>
                    </div>
                    {!replays && (
                      <span class="actions">
                        <button type="button" class="btn small" onClick={() => void replay(letter)}>
                          {t('webhook.resend')}
                        </button>
                        <button type="button" class="btn ghost small" onClick={() => void discard(letter)}>
                          {t('action.remove')}
                        </button>
                      </span>
                    )}
                  </li>
                ))}
              </ul>
            </>
          )
        }
      </AsyncContent>
    </Sheet>
  )
}
