// The inbox API of the in-memory site: `GET /v1/inbox`, its counts and its rows.

import type { CountsView, InboxPage } from '../../api/types.ts'
import type { LineView } from '../../protocol/agent-frames.ts'
import { type InboxRow, rowFromConversation } from '../desk/inbox-row.ts'
import { compareBy, filtersOf, isCounted, matchesFilters, type Order } from '../desk/views.ts'
import type { FakeSession } from './fake-site.ts'

type StoredRow = { row: InboxRow; view: LineView }

/** Rows are cached for each state of a session, because there may be 10,000. */
const cache = new WeakMap<object, StoredRow>()

function toStoredRow({ view, events, team: sessionTeam, sla }: FakeSession): StoredRow {
  const team = sessionTeam ?? null
  const known = cache.get(view)
  if (known) return known
  const shown = rowFromConversation(view, events.slice(-20))
  const labeled = events.at(-1)?.kind === 'label' && events.at(-1)?.ts
  const row = { ...shown, team, at: labeled || shown.at, sla: (shown.waitingSince && sla) || null }
  const wire: LineView = {
    session: view.session,
    visitor: view.visitor,
    state: view.state,
    conversation: view.conversation,
    agent: row.agent,
    team,
    labels: view.labels,
    channel: view.channel,
    name: row.name,
    email: row.email,
    identified: view.identified,
    text: row.text.slice(0, 160),
    by: row.by,
    author: row.author,
    at_ms: row.at,
    message_ms: shown.at,
    ...(row.sla && { sla: row.sla }),
    waits_since_ms: row.waitingSince,
    unread: row.unread,
    score: row.score,
    comment: row.comment,
    snoozed_until_ms: row.snoozedUntil,
  }
  const stored = { row, view: wire }
  cache.set(view, stored)
  return stored
}

export const lineView = (session: FakeSession): LineView => toStoredRow(session).view

/** The last requested list is cached, so that it is not sorted again for its next page. */
let last: { key: string; views: readonly object[]; found: StoredRow[] } | undefined

function listOf(sessions: readonly FakeSession[], query: URLSearchParams): StoredRow[] {
  const params = new URLSearchParams(query)
  for (const name of ['after', 'limit']) params.delete(name)
  const key = params.toString()
  const isSame = last?.key === key && sessions.length === last.views.length
  if (last && isSame && !query.has('sla') && sessions.every(({ view }, at) => view === last?.views[at]))
    return last.found
  const who = query.get('who')?.toLowerCase() ?? ''
  for (const name of ['sort', 'who', 'count_unread']) params.delete(name)
  const filters = filtersOf(`filter:${params}`, []) ?? {}
  const compare = compareBy((query.get('sort') ?? 'last') as Order)
  const found = sessions
    .filter(({ events, view }) => events.length > 0 && (!filters.mailbox || view.link?.account === filters.mailbox))
    .map(toStoredRow)
    .filter(({ row }) => matchesFilters(filters, row) && `${row.name} ${row.email}`.toLowerCase().includes(who))
    .sort((a, b) => compare(a.row, b.row))
  last = { key, views: sessions.map(({ view }) => view), found }
  return found
}

export function inboxPage(sessions: Iterable<FakeSession>, query: URLSearchParams): InboxPage {
  const compare = compareBy((query.get('sort') ?? 'last') as Order)
  const found = listOf([...sessions], query)
  // A cursor is a position in the sort order and not an offset, because the rows before it may change.
  const after = JSON.parse(query.get('after') ?? 'null')
  const from = after ? found.findIndex(({ row }) => compare(row, after) > 0) : 0
  const rest = from < 0 ? [] : found.slice(from)
  const page = rest.slice(0, Number(query.get('limit') ?? 50))
  const { waitingSince, at, session, sla } = page.at(-1)?.row ?? {}
  return {
    lines: page.map(({ view }) => view),
    next: page.length < rest.length ? JSON.stringify({ waitingSince, at, session, sla }) : null,
    total: isCounted({ state: query.get('state') ?? undefined }) ? found.length : null,
    ...(query.has('count_unread') && { unread: found.filter(({ row }) => row.unread > 0).length }),
    partial: false,
  }
}

export function inboxCounts(sessions: Iterable<FakeSession>): CountsView {
  const all = [...sessions].map(stored => ({ team: stored.team ?? null, ...stored.view }))
  const count = (state: string, more: (each: (typeof all)[number]) => boolean = () => true) =>
    all.filter(each => each.state === state && more(each)).length
  const distinct = (found: (string | null)[]) => [...new Set(found)].filter(each => each !== null)
  return {
    open: count('open'),
    waiting: count('waiting'),
    bot: count('bot'),
    snoozed: count('snoozed'),
    waiting_for_customer: count('snoozed', each => each.attributes.conversation.$status === 'waiting'),
    sla: { at_risk: 0, breached: 0 },
    channels: [],
    agents: distinct(all.map(({ agent }) => agent)).map(agent => ({
      agent,
      open: count('open', each => each.agent === agent),
    })),
    teams: distinct(all.map(({ team }) => team)).map(team => ({
      team,
      open: count('open', each => each.team === team),
      waiting: count('waiting', each => each.team === team),
    })),
    mailboxes: distinct(all.map(({ channel, link }) => (channel === 'email' && link?.account) || null)).map(
      mailbox => ({
        mailbox,
        title: mailbox === 'care' ? 'Customer care' : mailbox,
        open: count('open', each => each.link?.account === mailbox),
        waiting: count('waiting', each => each.link?.account === mailbox),
      }),
    ),
    partial: false,
  }
}
