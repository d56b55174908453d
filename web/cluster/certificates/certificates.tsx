import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import type { Planner } from '../actions/plans.ts'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useResource } from '../components/use-resource.ts'
import { useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'

type Certificates = AdminResponse<'Certificates'>

const POLL_MS = 2000

const renew: Planner = (_, say) => ({
  title: say('cert.ask'),
  text: say('cert.ask_why'),
  refusal: null,
  confirmLabel: say('cert.renew'),
  path: 'certificates/renew',
  request: { method: 'POST' },
})

/** Shows the certificate authority of each node, and lets an admin renew it. */
export function Certificates() {
  const say = useWords()
  const resource = useResource<Certificates>('certificates', POLL_MS)
  const isAdmin = useHasRole('admin')
  const [isConfirming, setConfirming] = useState(false)
  return (
    <Section
      title={say('cert.title')}
      about={say('cert.about')}
      actions={
        isAdmin && (
          <button type="button" class="btn" onClick={() => setConfirming(true)}>
            {say('cert.renew')}
          </button>
        )
      }
    >
      <AsyncContent from={resource}>
        {({ authorities, nodes }) => {
          const newest = Math.max(...authorities.map(({ authority }) => authority))
          const outdated = nodes.filter(({ authority }) => authority !== newest).map(({ node }) => node)
          return (
            <>
              <p class="lead-line" role="status">
                {authorities.length === 1 && outdated.length === 0
                  ? say('cert.whole')
                  : say('cert.under_way', { nodes: outdated.join(', ') || say('cert.soon') })}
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
      {isConfirming && (
        <PlanDialog planner={renew} onClose={() => setConfirming(false)} onDone={() => void resource.load()} />
      )}
    </Section>
  )
}
