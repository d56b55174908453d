import { useState } from 'preact/hooks'
import { customerToReview, deletedTeam, parseTarget } from '../../ui/audit/sentence.ts'
import { AuditLog, type AuditPage } from '../../ui/audit-log.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { type Desk, useNames } from '../people/people-data.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useFormWords, wordingOf } from './audit-wording.ts'

/** The API returns the rows of at most this many sessions at once. */
const SESSIONS_MAX = 100

type Lines = { lines: readonly { session: string; name: string | null; email: string | null }[] }

/** The audit log of the site's administrators. It stores only IDs, so an erased customer's name never appears. */
export function Audit() {
  const t = useFormWords()
  const site = useSite()
  const people = useNames()
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const [customers] = useState(() => new Map<string, string | undefined>())
  // The log is read from its end, so a deletion is known before the team's earlier entries are shown.
  const [deletedTeams] = useState(() => new Map<string, string>())
  const { act, problem } = useAction()
  const nameOf = (kind: string, id: string) => {
    if (kind === 'agent') return people.find(each => each.agent === id)?.name
    if (kind === 'team') return teams.find(each => each.team === id)?.name ?? deletedTeams.get(id)
    return kind === 'session' ? customers.get(id) : undefined
  }
  const read = async (query: string) => {
    const page = await site.api.get<AuditPage>(`audit?${query}`)
    for (const team of page.entries.map(deletedTeam)) if (team) deletedTeams.set(...team)
    const ids = page.entries.map(entry => {
      const route = parseTarget(entry.target)
      return route?.kind === 'session' ? route.id : (customerToReview(entry) ?? '')
    })
    const sessions = [...new Set(ids)].filter(id => /^[0-9a-f]{32}$/.test(id) && !customers.has(id))
    for (let from = 0; from < sessions.length; from += SESSIONS_MAX) {
      const path = `inbox/lines?sessions=${sessions.slice(from, from + SESSIONS_MAX).join()}`
      // The log must stay readable while a customer's shard is down. It then shows their ID.
      const { lines } = await site.api.get<Lines>(path).catch(() => ({ lines: [] }))
      for (const { session, name, email } of lines) customers.set(session, name ?? email ?? undefined)
    }
    return page
  }
  return (
    <>
      <p class="description">{t('audit.description')}</p>
      <ErrorMessage problem={problem} />
      <AuditLog
        read={read}
        act={act}
        nameOf={nameOf}
        wordingOf={target => wordingOf(target, t)}
        actors={people.map(({ agent }) => `agent:${agent}`)}
        customerUrl={session => `../console/#customers/${session}`}
      />
    </>
  )
}
