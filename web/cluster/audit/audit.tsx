import { AuditLog, type AuditPage } from '../../ui/audit-log.tsx'
import { ErrorMessage } from '../components/error-message.tsx'
import { Section } from '../components/section.tsx'
import { useAction } from '../components/use-resource.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

/** What operators did. */
export function Audit() {
  const say = useWords()
  const { operators } = useClusterSession().watch
  const { act, problem } = useAction()
  return (
    <Section title={say('audit.title')} about={say('audit.operators')}>
      <ErrorMessage problem={problem} />
      <AuditLog read={query => operators.request<AuditPage>(`audit?${query}`)} act={act} nameOf={who => who} />
    </Section>
  )
}
