import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import type { Planner } from '../actions/plans.ts'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useResource } from '../components/use-resource.ts'
import { useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'

type Certificates = AdminResponse<'Certificates'>

const LOOK_EVERY_MS = 2000

const renew: Planner = (_, say) => ({
  title: say('cert.ask'),
  text: say('cert.ask_why'),
  refusal: null,
  go: say('cert.renew'),
  path: 'certificates/renew',
  asked: { method: 'POST' },
})

/** By which authority each node is known to the others, and a new one. */
export function Certificates() {
  const say = useWords()
  const answer = useResource<Certificates>('certificates', LOOK_EVERY_MS)
  const isAdmin = useHasRole('admin')
  const [isAsked, setAsked] = useState(false)
  return (
    <Section
      title={say('cert.title')}
      about={say('cert.about')}
      does={
        isAdmin && (
          <button type="button" class="btn" onClick={() => setAsked(true)}>
            {say('cert.renew')}
          </button>
        )
      }
    >
      <AsyncContent from={answer}>
        {({ authorities, nodes }) => {
          const newest = Math.max(...authorities.map(({ authority }) => authority))
          const late = nodes.filter(({ authority }) => authority !== newest).map(({ node }) => node)
          return (
            <>
              <p class="lead-line" role="status">
                {authorities.length === 1 && late.length === 0
                  ? say('cert.whole')
                  : say('cert.under_way', { nodes: late.join(', ') || say('cert.soon') })}
              </p>
              <div>
                <table class="list">
                  <thead>
                    <tr>
                      <th>{say('cert.node')}</th>
                      <th>{say('cert.authority')}</th>
                    </tr>
                  </thead>
                  <tbody>
                    {nodes.map(({ node, authority }) => (
                      <tr key={node}>
                        <td>{node}</td>
                        <td>{authority ?? '–'}</td>
                      </tr>
                    ))}
                  </tbody>
                </table>
              </div>
            </>
          )
        }}
      </AsyncContent>
      {isAsked && <PlanDialog planner={renew} onClose={() => setAsked(false)} onDone={() => void answer.load()} />}
    </Section>
  )
}
