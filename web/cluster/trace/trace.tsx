import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import { AgentName } from '../components/agent-name.tsx'
import { ErrorMessage } from '../components/error-message.tsx'
import { TextField } from '../components/fields.tsx'
import { Section } from '../components/section.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { formatNumber, formatSpan, formatTime } from '../format.ts'
import { nodeColorClass } from '../overview/node-card.tsx'
import { useCluster, useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import './trace.css'

type MessageTrace = AdminResponse<'MessageTrace'>

const SUGGESTIONS_MAX = 20

/** Traces a message, with the node and the time of each step. */
export function Trace() {
  const t = useWords()
  const { client } = useClusterSession().poller
  const { act, problem, isBusy } = useAction()
  const [session, setSession] = useState('')
  const [seq, setSeq] = useState('')
  const { value: newest } = useResource<AdminResponse<'Sessions'>>(`sessions?limit=${SUGGESTIONS_MAX}`)
  const choose = (text: string) => {
    setSession(text)
    const known = newest?.sessions.find(each => each.session === text)
    if (known) setSeq(`${known.head}`)
  }
  const [found, setFound] = useState<MessageTrace | null>(null)
  const lookUp = () =>
    act(async () => {
      setFound(null)
      const path = `sessions/${encodeURIComponent(session.trim())}/messages/${Number(seq)}/trace`
      setFound(await client.request<MessageTrace>(path))
    })
  return (
    <Section title={t('trace.title')} description={t('trace.description')}>
      <form
        class="form"
        onSubmit={event => {
          event.preventDefault()
          void lookUp()
        }}
      >
        <TextField
          label={t('trace.session')}
          hint={t('trace.session_hint')}
          value={session}
          onText={choose}
          list="newest-sessions"
          required
        />
        <datalist id="newest-sessions">
          {newest?.sessions.map(each => (
            <option key={each.session} value={each.session} />
          ))}
        </datalist>
        <TextField label={t('trace.seq')} value={seq} onText={setSeq} type="number" min={1} required />
        <ErrorMessage problem={problem} />
        <button type="submit" class="btn primary align-start" aria-disabled={isBusy}>
          {t('trace.submit')}
        </button>
      </form>
      {found && <TraceSteps trace={found} />}
    </Section>
  )
}

function TraceSteps({ trace: { shard, seq, ts_ms, from, steps } }: { trace: MessageTrace }) {
  const t = useWords()
  const { view } = useCluster()
  const first = steps[0]?.at_ms ?? ts_ms
  // The time until a message is read depends on people, so the scale covers only the cluster's steps.
  const last = Math.max(first + 1, ...steps.filter(step => step.step !== 'read').map(step => step.at_ms))
  const positionOf = (time_ms: number) => Math.min(1, Math.max(0, (time_ms - first) / (last - first)))
  const entry = steps.find(step => step.index !== null)
  return (
    <section class="card card-section" aria-labelledby="trace-title">
      <h2 id="trace-title">
        {t('trace.message_title', { seq: `${seq}` })}{' '}
        <span class="muted">
          {shard} ·{' '}
          {from && (
            <>
              <PartyName party={from} /> ·{' '}
            </>
          )}
          {formatTime(t, ts_ms)}
        </span>
      </h2>
      {steps.length === 0 && <p class="description">{t('trace.expired')}</p>}
      <ol class="trace-steps">
        {steps.map(({ step, node, at_ms, party }, index) => (
          <li
            key={`${step} ${node} ${party}`}
            class={nodeColorClass(view?.nodes.findIndex(each => each.node === node) ?? 0)}
          >
            <i class="node-swatch" />
            <span>{t(`trace.${step}`)}</span>
            <span class="muted truncate">
              {node}
              {party && (
                <>
                  , <PartyName party={party} />
                </>
              )}
            </span>
            <span class="duration-bar">
              <i
                style={{
                  insetInlineStart: `${100 * positionOf(steps[index - 1]?.at_ms ?? first)}%`,
                  width: `${100 * (positionOf(at_ms) - positionOf(steps[index - 1]?.at_ms ?? first))}%`,
                }}
              />
            </span>
            <span class="numeric">{formatSpan(t, Math.max(0, at_ms - first))}</span>
          </li>
        ))}
      </ol>
      {entry && (
        <p class="hint numeric">
          {t('trace.entry', { term: `${entry.term ?? '–'}`, index: formatNumber(t, entry.index ?? 0) })}
        </p>
      )}
    </section>
  )
}

const PartyName = ({ party }: { party: string }) =>
  /^a\d+$/.test(party) ? <AgentName agent={party} /> : <bdi>{party}</bdi>
