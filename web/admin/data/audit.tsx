import { AuditLog, type AuditPage } from '../../ui/audit-log.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { SectionTitle } from '../components/section.tsx'
import { useNames } from '../people/people-data.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { type AdminKey, useWords } from '../words.ts'

/** The topic of an audit entry, by the first segment of its path. */
const TOPICS: Readonly<Record<string, AdminKey>> = {
  agents: 'tab.people',
  seats: 'tab.people',
  teams: 'tab.teams',
  'sign-in': 'tab.sign_in',
  rules: 'nav.routing',
  sla: 'nav.sla',
  reports: 'nav.reports',
  appearance: 'nav.appearance',
  triggers: 'tab.triggers',
  canned: 'tab.canned',
  macros: 'tab.macros',
  labels: 'tab.labels',
  attributes: 'tab.attributes',
  webhooks: 'tab.webhooks',
  plugins: 'tab.plugins',
  experiments: 'tab.experiments',
  keys: 'tab.api_keys',
  'identity-keys': 'tab.identity',
  settings: 'tab.retention',
  mail: 'nav.mail',
  visitors: 'tab.visitors',
  blocklist: 'tab.blocklist',
}

const SIGN_IN_METHODS =
  /^\/v1\/(me\/(sign-in|totp|passkeys|recovery-codes|sso)|agents\/[^/]+\/(second-factors|sign-in))/

function topicKeyOf(target: string): AdminKey | undefined {
  if (target === '/v1/agents/password' || target.includes('?setup=')) return 'tab.sign_in'
  if (target.startsWith('/v1/agents/login')) return 'sign_in.title'
  if (target.startsWith('/everdesk.config.')) return TOPICS.settings
  return SIGN_IN_METHODS.test(target) ? 'tab.sign_in' : TOPICS[target.split('/')[2]?.split('?')[0] ?? '']
}

/** The audit log of the site's administrators. */
export function Audit() {
  const t = useWords()
  const site = useSite()
  const people = useNames()
  const { act, problem } = useAction()
  const nameOf = (who: string) => {
    const agent = /^agent:(.+)$/.exec(who)?.[1]
    return (agent && people.find(each => each.agent === agent)?.name) ?? who
  }
  const describeTarget = (target: string) => {
    const key = topicKeyOf(target)
    return key ? t(key) : null
  }
  return (
    <>
      <SectionTitle text={t('tab.audit')} />
      <p class="description">{t('audit.description')}</p>
      <ErrorMessage problem={problem} />
      <AuditLog
        read={query => site.api.get<AuditPage>(`audit?${query}`)}
        act={act}
        nameOf={nameOf}
        describeTarget={describeTarget}
      />
    </>
  )
}
