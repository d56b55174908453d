import { AuditLog, type AuditPage } from '../../ui/audit-log.tsx'
import { ErrorMessage } from '../components/error-message.tsx'
import { Section } from '../components/section.tsx'
import { useAction } from '../components/use-resource.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

/** The audit log of operator actions. */
export function Audit() {
  const t = useWords()
  const { client } = useClusterSession().poller
  const { act, problem } = useAction()
  return (
    <Section title={t('audit.title')} description={t('audit.cluster_description')}>
      <ErrorMessage problem={problem} />
      <AuditLog read={query => client.request<AuditPage>(`audit?${query}`)} act={act} isCluster />
    </Section>
  )
}
