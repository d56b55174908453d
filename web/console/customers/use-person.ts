import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { Ticket } from '../desk/tickets.ts'
import { useScreen } from '../use-screen.ts'
import type { CustomerProfile } from './customer.ts'

const PAGE_SESSIONS = 10

export interface Timeline {
  sessions: readonly (SiteResponse<'TimelineEntry'> & { ticket: Ticket | undefined })[]
  next: string | null
  /** Whether some numbers and subjects could not be loaded. */
  isPartial: boolean
}

interface Person {
  profile: CustomerProfile
  timeline: Timeline | undefined
}

export async function fetchTimeline(api: Pick<SiteApi, 'get'>, session: string, earlier?: Timeline): Promise<Timeline> {
  const query = new URLSearchParams({ limit: String(PAGE_SESSIONS), ...(earlier?.next && { after: earlier.next }) })
  const { sessions, next } = await api.get<SiteResponse<'CustomerTimeline'>>(`customers/${session}/timeline?${query}`)
  const ids = sessions.map(each => each.session).join(',')
  // The timeline is complete without numbers and subjects.
  const found = ids ? await api.get<SiteResponse<'Tickets'>>(`tickets?sessions=${ids}`).catch(() => null) : null
  const page = sessions.map(each => ({ ...each, ticket: found?.tickets.find(one => one.session === each.session) }))
  const isPartial = (earlier?.isPartial ?? false) || (ids !== '' && (!found || found.partial))
  return { sessions: [...(earlier?.sessions ?? []), ...page], next, isPartial }
}

/** The profile does not depend on the timeline, which is refused for a customer with too many sessions. */
export async function fetchPerson(api: Pick<SiteApi, 'get'>, session: string): Promise<Person> {
  const [profile, timeline] = await Promise.all([
    api.get<CustomerProfile>(`customers/${session}/profile`),
    fetchTimeline(api, session).catch(() => undefined),
  ])
  return { profile, timeline }
}

/** Loads a customer's identities and timeline, and loads them again when `revision` changes. */
export function usePerson(session: string, revision: string) {
  const { api } = useScreen().desk
  const [person, setPerson] = useState<Person | null>(null)
  const [hasFailed, setFailed] = useState(false)
  useEffect(() => {
    let isWanted = true
    setFailed(false)
    fetchPerson(api, session).then(
      loaded => {
        if (!isWanted) return
        setPerson(loaded)
        setFailed(!loaded.timeline)
      },
      () => isWanted && setFailed(true),
    )
    return () => {
      isWanted = false
    }
  }, [session, revision])
  const loadMore = () =>
    fetchTimeline(api, session, person?.timeline).then(
      timeline => setPerson(current => (current && current === person ? { ...current, timeline } : current)),
      () => setFailed(true),
    )
  return { profile: person?.profile, timeline: person?.timeline, hasFailed, loadMore }
}
