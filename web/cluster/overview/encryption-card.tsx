import type { AdminResponse } from '../../api/schemas.ts'
import { useResource } from '../components/use-resource.ts'
import { formatBytes, formatNumber } from '../format.ts'
import { useWords } from '../words.ts'

type NodeEncryption = AdminResponse<'NodeEncryption'>

/** Each request makes the nodes read the headers of their files. */
const REFRESH_MS = 10_000
const TONES = { off: '', partial: 'warn', rotating: 'info', rewriting: 'info', encrypted: 'ok', unknown: 'warn' }

/** The state of encryption at rest, with each node's progress. */
export function EncryptionCard() {
  const t = useWords()
  const { value, problem } = useResource<AdminResponse<'EncryptionView'>>('encryption', REFRESH_MS)
  if (!value || problem) return null
  return (
    <section class="card card-section encryption">
      <h2>
        {t('at_rest.title')} <StateTag state={value.state} />
      </h2>
      {(value.state === 'off' || value.state === 'partial') && (
        <p class="description">{t(`at_rest.${value.state}_hint`)}</p>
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
  const t = useWords()
  const total = node.encrypted_bytes + node.plain_bytes
  const sizes = { done: formatBytes(t, node.encrypted_bytes), total: formatBytes(t, total) }
  return (
    <li>
      <b>{node.node}</b>
      <StateTag state={node.state} />
      {node.cipher && (
        <span class="muted">
          {node.cipher.toUpperCase()} · {t('at_rest.sizes', sizes)}
        </span>
      )}
      {node.state === 'rewriting' && (
        <>
          <progress
            aria-label={t('at_rest.progress', { node: node.node })}
            max={total}
            value={total - node.remaining_bytes}
          />
          {node.archive_objects > 0 && (
            <span class="muted">{t('at_rest.archive', { count: formatNumber(t, node.archive_objects) })}</span>
          )}
        </>
      )}
      {node.error && <span lang="en">{node.error}</span>}
    </li>
  )
}

function StateTag({ state }: Pick<NodeEncryption, 'state'>) {
  const t = useWords()
  return <span class={`tag ${TONES[state]}`}>{t(`at_rest.${state}`)}</span>
}
