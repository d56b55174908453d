import { useState } from 'preact/hooks'
import type { AdminResponse, AdminSchema } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { SelectField, TextField } from '../components/fields.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { formatSpan, formatTime } from '../format.ts'
import { useCluster, useClusterSession, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'

type Kind = AdminSchema<'DrillKind'>

type Report = AdminResponse<'DrillReport'>

const KINDS: readonly Kind[] = ['leader', 'link', 'disk']
/** The node responds a second after the fault has ended. */
const REPORT_TIMEOUT_MS = 10_000

/** Injects faults, and reports their effect on conversations. */
export function Drills() {
  const t = useWords()
  const resource = useResource<AdminResponse<'Reports'>>('drills')
  const isAdmin = useHasRole('admin')
  return (
    <Section title={t('drill.title')} description={t('drill.description')}>
      {isAdmin && <NewDrill onDone={resource.load} />}
      <AsyncContent resource={resource}>
        {({ drills }) => (
          <ol class="card-list">
            {[...drills].reverse().map(report => (
              <DrillReport key={report.started_ms} report={report} />
            ))}
          </ol>
        )}
      </AsyncContent>
    </Section>
  )
}

function NewDrill({ onDone }: { onDone: () => Promise<void> }) {
  const t = useWords()
  const { view } = useCluster()
  const { client } = useClusterSession().poller
  const { act, problem, isBusy } = useAction()
  const nodes = view?.nodes.filter(node => node.up).map(node => node.node) ?? []
  const shards = view?.shards.map(shard => shard.shard) ?? []
  const [kind, setKind] = useState<Kind>('leader')
  const [shard, setShard] = useState(shards[1] ?? 'g1')
  const [node, setNode] = useState(nodes[0] ?? '')
  const [peer, setPeer] = useState(nodes[1] ?? '')
  const [seconds, setSeconds] = useState('3')
  const [delay, setDelay] = useState('50')
  const run = async () => {
    const for_ms = Math.round(Number(seconds) * 1000)
    const target = { leader: { shard }, link: { node, peer }, disk: { node, delay_ms: Number(delay) } }[kind]
    const request = {
      method: 'POST',
      body: { kind, for_ms, ...target },
      timeout_ms: for_ms + REPORT_TIMEOUT_MS,
    } as const
    if (await act(() => client.request('drills', request))) await onDone()
  }
  const toOptions = (names: string[]) => names.map(name => [name, name] as const)
  return (
    <form
      class="form"
      onSubmit={event => {
        event.preventDefault()
        void run()
      }}
    >
      <SelectField
        label={t('drill.kind')}
        value={kind}
        options={KINDS.map(each => [each, t(`drill.${each}`)])}
        onPick={setKind}
      />
      <div class="two-columns">
        {kind === 'leader' && (
          <SelectField label={t('shard.title')} value={shard} options={toOptions(shards)} onPick={setShard} />
        )}
        {kind !== 'leader' && (
          <SelectField label={t('drill.node')} value={node} options={toOptions(nodes)} onPick={setNode} />
        )}
        {kind === 'link' && (
          <SelectField label={t('drill.peer')} value={peer} options={toOptions(nodes)} onPick={setPeer} />
        )}
        {kind === 'disk' && (
          <TextField
            label={t('drill.delay')}
            value={delay}
            onText={setDelay}
            type="number"
            min={1}
            max={1000}
            required
          />
        )}
        <TextField
          label={t('drill.seconds')}
          value={seconds}
          onText={setSeconds}
          type="number"
          min={0.1}
          max={20}
          step={0.1}
          required
        />
      </div>
      <p class="description">{t(`drill.${kind}_hint`)}</p>
      <ErrorMessage problem={problem} />
      <button type="submit" class="btn primary align-start" aria-disabled={isBusy}>
        {t(isBusy ? 'drill.running' : 'drill.submit')}
      </button>
    </form>
  )
}

function DrillReport({ report }: { report: Report }) {
  const t = useWords()
  const gap = Math.max(0, ...report.shards.map(shard => shard.gap_ms))
  return (
    <li class="card card-section">
      <h2>
        {t(`drill.${report.kind}`)} <span class="muted">{report.node}</span>
      </h2>
      <p class="muted numeric">
        {formatTime(t, report.started_ms)} · {formatSpan(t, report.for_ms)}
      </p>
      <p>{t('drill.gap', { time: formatSpan(t, gap) })}</p>
      <ul>
        {report.shards.map(({ shard, leader_before, leader_after, gap_ms }) => (
          <li key={shard} class="numeric">
            <b>{shard}</b> {leader_before ?? '–'} → {leader_after ?? '–'} · {formatSpan(t, gap_ms)}
          </li>
        ))}
      </ul>
    </li>
  )
}
