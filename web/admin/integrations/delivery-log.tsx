import type { SiteResponse } from '../../api/schemas.ts'
import { timeFormats } from '../../ui/times.ts'
import { AsyncContent, EmptyState } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { pathOf } from './webhooks.tsx'

/** A webhook's recent deliveries and their results. */
export function DeliveryLog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useWords()
  const path = `${pathOf(name)}/deliveries`
  const resource = useResource<SiteResponse<'Deliveries'>>(path)
  return (
    <Sheet title={t('webhook.log_title', { name })} isWide onClose={onClose}>
      <AsyncContent path={path} resource={resource}>
        {({ deliveries }) =>
          deliveries.length === 0 ? (
            <EmptyState title={t('webhook.no_deliveries')} />
          ) : (
            <ul class="rows">
              {deliveries.map(({ event, kind, at_ms, took_ms, why }) => (
                <li key={`${event} ${at_ms}`}>
                  <div>
                    <b>{kind}</b> {why !== null && <span class="tag danger">{t('webhook.failed')}</span>}{' '}
                    <span class="muted">{timeFormats(t.locale).ago(at_ms, t('now'))}</span>
                    {why === null ? (
                      <span class="truncate">{t('webhook.delivered_in', { n: took_ms })}</span>
                    ) : (
                      <span class="truncate" lang="en">
                        {why}
                      </span>
                    )}
                    <code class="truncate">{event}</code>
                  </div>
                </li>
              ))}
            </ul>
          )
        }
      </AsyncContent>
    </Sheet>
  )
}
