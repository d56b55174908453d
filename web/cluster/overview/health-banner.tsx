import { check, warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import type { FallbackNode } from '../api/fallback-nodes.ts'
import { formatTime } from '../format.ts'
import { useCluster } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { summarizeHealth } from './health.ts'
import { warningsOf } from './warnings.ts'

/** The first thing to read: how the cluster is, and what to do. */
export function HealthBanner() {
  const say = useWords()
  const state = useCluster()
  const { view, home, isLost, doors, seenAt } = state
  const said = summarizeHealth(state, say)
  const isHomeDown = view?.nodes.some(node => node.node === home && !node.up)
  return (
    <>
      <div role="status">
        {said && (
          <section class={`health ${said.tone}`}>
            <Icon path={said.tone === 'good' ? check : warn} />
            <div>
              <b>{said.title}</b>
              <p>{said.text}</p>
              {isLost && <FallbackLinks doors={doors} />}
              {isLost && view && <p>{say('health.old', { time: formatTime(say, seenAt) })}</p>}
            </div>
          </section>
        )}
      </div>
      {view && home && home !== view.node && isHomeDown && !isLost && (
        <p class="about">{say('health.moved_on', { home, node: view.node })}</p>
      )}
      {view && view.health.warnings.length > 0 && (
        <ul class="warnings">
          {warningsOf(view.health, say).map(({ text, language }) => (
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

/** Where else this page can be opened, or with which tunnel it goes on. */
function FallbackLinks({ doors }: { doors: readonly FallbackNode[] }) {
  const say = useWords()
  const links = doors.flatMap(({ node, url }) => (url ? [{ node, url }] : []))
  const tunnels = doors.flatMap(({ node, tunnel }) => (tunnel ? [{ node, tunnel }] : []))
  return (
    <>
      {links.length > 0 && <p>{say('health.open')}</p>}
      <ul class="doors">
        {links.map(({ node, url }) => (
          <li key={node}>
            <a class="btn" href={`${url}cluster/`} rel="noreferrer">
              {say('node.open', { node })}
            </a>
          </li>
        ))}
      </ul>
      {tunnels.length > 0 && <p>{say('health.tunnel')}</p>}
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
