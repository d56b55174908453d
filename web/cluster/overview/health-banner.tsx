import { check, warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import type { FallbackNode } from '../api/fallback-nodes.ts'
import { useResource } from '../components/use-resource.ts'
import { formatTime } from '../format.ts'
import { describeSchedule, type UpgradeView } from '../upgrade/schedule.ts'
import { useCluster } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { summarizeHealth } from './health.ts'
import { warningsOf } from './warnings.ts'

const UPGRADE_REFRESH_MS = 10_000

/** Summarizes the cluster's health and the recommended action. */
export function HealthBanner() {
  const t = useWords()
  const state = useCluster()
  const { view, home, isDisconnected, fallbacks, seenAt } = state
  const summary = summarizeHealth(state, t)
  const isHomeDown = view?.nodes.some(node => node.node === home && !node.up)
  return (
    <>
      <div role="status">
        {summary && (
          <section class={`health ${summary.tone}`}>
            <Icon path={summary.tone === 'good' ? check : warn} />
            <div>
              <b>{summary.title}</b>
              <p>{summary.text}</p>
              {view?.health.upgrade_unfinished && !isDisconnected && <UpgradeSchedule />}
              {isDisconnected && <FallbackLinks fallbacks={fallbacks} />}
              {isDisconnected && view && <p>{t('health.stale', { time: formatTime(t, seenAt) })}</p>}
            </div>
          </section>
        )}
      </div>
      {view && home && home !== view.node && isHomeDown && !isDisconnected && (
        <p class="description">{t('health.switched_node', { home, node: view.node })}</p>
      )}
      {view && view.health.warnings.length > 0 && (
        <ul class="warnings">
          {warningsOf(view.health, t).map(({ text, language }) => (
            <li key={text} lang={language}>
              <Icon path={warn} size={16} />
              <span>{text}</span>
            </li>
          ))}
        </ul>
      )}
    </>
  )
}

/** Shown with any summary, because an operator who investigates a fault must know until when they can roll back. */
function UpgradeSchedule() {
  const t = useWords()
  const { value } = useResource<UpgradeView>('upgrade', UPGRADE_REFRESH_MS)
  const schedule = value && describeSchedule(value, t)
  return schedule ? <p>{schedule}</p> : null
}

/** Lists the other URLs of this page, and the tunnel commands for nodes that need one. */
function FallbackLinks({ fallbacks }: { fallbacks: readonly FallbackNode[] }) {
  const t = useWords()
  const links = fallbacks.flatMap(({ node, url }) => (url ? [{ node, url }] : []))
  const tunnels = fallbacks.flatMap(({ node, tunnel }) => (tunnel ? [{ node, tunnel }] : []))
  return (
    <>
      {links.length > 0 && <p>{t('health.open_other_node')}</p>}
      <ul class="fallback-nodes">
        {links.map(({ node, url }) => (
          <li key={node}>
            <a class="btn" href={`${url}cluster/`} rel="noreferrer">
              {t('node.open', { node })}
            </a>
          </li>
        ))}
      </ul>
      {tunnels.length > 0 && <p>{t('health.tunnel')}</p>}
      <ul class="tunnels">
        {tunnels.map(({ node, tunnel }) => (
          <li key={node}>
            {node} <code>{tunnel}</code>
          </li>
        ))}
      </ul>
    </>
  )
}
