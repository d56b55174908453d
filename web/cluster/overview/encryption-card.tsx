import type { AdminResponse } from '../../api/schemas.ts'
import { useResource } from '../components/use-resource.ts'
import { formatBytes, formatNumber } from '../format.ts'
import { useWords } from '../words.ts'

type NodeEncryption = AdminResponse<'NodeEncryption'>

/** Each request makes the nodes read the headers of their files. */
const REFRESH_MS = 10_000
const TONES = { off: '', partial: 'warn', rotating: 'info', rewriting: 'info', encrypted: 'ok', unknown: 'warn' }

/** The state of encryption at rest, with each node's progress. Older nodes have no such route, and show no card. */
export function EncryptionCard() {
  const say = useWords()
  const { value, problem } = useResource<AdminResponse<'EncryptionView'>>('encryption', REFRESH_MS)
  if (!value || problem) return null
  return (
    <section class="card report encryption">
      <h2>
        {say('at_rest.title')} <StateTag state={value.state} />
      </h2>
      {(value.state === 'off' || value.state === 'partial') && (
        <p class="about">{say(`at_rest.${value.state}_hint`)}</p>
      )}
      {value.state !== 'off' && (
        <ul>
          {value.nodes.map(node => (
            <NodeRow key={node.node} node={node} />
          ))}
        </ul>
      )}
    </section>
  )
}

function NodeRow({ node }: { node: NodeEncryption }) {
  const say = useWords()
  const total = node.encrypted_bytes + node.plain_bytes
  const sizes = { done: formatBytes(say, node.encrypted_bytes), total: formatBytes(say, total) }
  return (
    <li>
      <b>{node.node}</b>
      <StateTag state={node.state} />
      {node.cipher && (
        <span class="quiet">
          {node.cipher.toUpperCase()} · {say('at_rest.sizes', sizes)}
        </span>
      )}
      {node.state === 'rewriting' && (
        <>
          <progress
            aria-label={say('at_rest.progress', { node: node.node })}
            max={total}
            value={total - node.remaining_bytes}
          />
          {node.archive_objects > 0 && (
            <span class="quiet">{say('at_rest.archive', { count: formatNumber(say, node.archive_objects) })}</span>
          )}
        </>
      )}
      {node.error && <span lang="en">{node.error}</span>}
    </li>
  )
}

function StateTag({ state }: Pick<NodeEncryption, 'state'>) {
  const say = useWords()
  return <span class={`tag ${TONES[state]}`}>{say(`at_rest.${state}`)}</span>
}
