import type { SiteSchema } from './schemas.ts'
import type { SiteApi } from './site-api.ts'

type ExportedEvent = SiteSchema<'SessionEvent'>

/** Fetches all stored data of a customer page by page, and combines it into one JSON document. */
export async function fetchCustomerExport(
  api: Pick<SiteApi, 'get'>,
  session: string,
  { hasNotes }: { hasNotes: boolean },
): Promise<string> {
  const events: ExportedEvent[] = []
  const emails: object[] = []
  // The pages of a very large customer each list only some of the sessions.
  const sessions = new Map<string, object>()
  for (let after = ''; ; ) {
    const page: SiteSchema<'Export'> = await api.get(`customers/${session}/export${after && `?after=${after}`}`)
    for (const event of page.events) events.push(event)
    for (const email of page.emails ?? []) emails.push(email)
    for (const other of page.earlier) sessions.set(other.session, other)
    if (!page.next)
      return JSON.stringify(
        {
          session: page.session,
          earlier: [...sessions.values()],
          events: hasNotes ? events : withoutNotes(events),
          emails,
        },
        null,
        2,
      )
    after = page.next
  }
}

/** Removes private notes, and the events that refer to them, such as edits. */
function withoutNotes(events: readonly ExportedEvent[]): ExportedEvent[] {
  const isNote = ({ kind, encrypted }: ExportedEvent) => kind === 'note' || encrypted?.note === true
  const notes = new Set(events.filter(isNote).map(({ session, seq }) => `${session} ${seq}`))
  return events.filter(event => !isNote(event) && !notes.has(`${event.session} ${event.of}`))
}
