import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import type { Planner } from '../acts/plans.ts'
import { PlanDialog } from '../parts/plan-dialog.tsx'
import { Loaded, Section } from '../parts/section.tsx'
import { useAnswer } from '../parts/use-answer.ts'
import { useCluster, useMay } from '../use-cluster.ts'
import { useWords } from '../words.ts'

type UpgradeView = AdminResponse<'UpgradeView'>

const finalize =
  (next: number): Planner =>
  (_, say) => ({
    title: say('up.ask', { version: `${next}` }),
    text: say('up.forever'),
    refusal: null,
    go: say('up.go'),
    isDanger: true,
    path: 'upgrade/finalize',
    asked: { method: 'POST' },
  })

/** Which versions the nodes speak, and the last step of an upgrade. */
export function Upgrade() {
  const say = useWords()
  const { view } = useCluster()
  const answer = useAnswer<UpgradeView>('upgrade', 2000)
  const [isAsking, ask] = useState(false)
  const isAdmin = useMay('admin')
  const down = (name: string) => view?.nodes.some(node => node.node === name && !node.up)
  return (
    <Section title={say('up.title')} about={say('up.about')}>
      <Loaded from={answer}>
        {({ version, next, nodes }) => (
          <>
            <p class="lead-line">
              {say('up.version', { version: `${version ?? '–'}` })}{' '}
              {next === null ? say('up.no_next') : say('up.next', { version: `${next}` })}
            </p>
            {next !== null && isAdmin && (
              <button type="button" class="btn main start" onClick={() => ask(true)}>
                {say('up.go')}
              </button>
            )}
            {isAsking && next !== null && (
              <PlanDialog planner={finalize(next)} onClose={() => ask(false)} onDone={() => void answer.load()} />
            )}
            <table class="list">
              <thead>
                <tr>
                  <th>{say('up.node')}</th>
                  <th>{say('up.speaks')}</th>
                </tr>
              </thead>
              <tbody>
                {nodes.map(({ node, min, max }) => (
                  <tr key={node}>
                    <th scope="row">
                      {node} {down(node) && <span class="tag warn">{say('node.down')}</span>}
                    </th>
                    <td class="num">{max === null ? '–' : min === max ? max : `${min ?? ''}–${max}`}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </>
        )}
      </Loaded>
    </Section>
  )
}
