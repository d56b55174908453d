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

const renew: Planner = (_, t) => ({
  title: t('certificates.confirm'),
  text: t('certificates.warning'),
  refusal: null,
  confirmLabel: t('certificates.renew'),
  path: 'certificates/renew',
  request: { method: 'POST' },
})

/** Shows the certificate authority of each node, and lets an admin renew it. */
export function Certificates() {
  const t = useWords()
  const resource = useResource<Certificates>('certificates', POLL_MS)
  const isAdmin = useHasRole('admin')
  const [isConfirming, setConfirming] = useState(false)
  return (
    <Section
      title={t('certificates.title')}
      description={t('certificates.description')}
      actions={
        isAdmin && (
          <button type="button" class="btn" onClick={() => setConfirming(true)}>
            {t('certificates.renew')}
          </button>
        )
      }
    >
      <AsyncContent resource={resource}>
        {({ authorities, nodes }) => {
          const newest = Math.max(...authorities.map(({ authority }) => authority))
          const outdated = nodes.filter(({ authority }) => authority !== newest).map(({ node }) => node)
          return (
            <>
              <p class="lead-text" role="status">
                {authorities.length === 1 && outdated.length === 0
                  ? t('certificates.up_to_date')
                  : t('certificates.renewing', { nodes: outdated.join(', ') || t('certificates.old_authority') })}
              </p>
              <div>
                <table class="data-table">
                  <thead>
                    <tr>
                      <th>{t('certificates.node')}</th>
                      <th>{t('certificates.authority')}</th>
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
