// Loads the headers of a conversation's emails, and matches them with the items of its log.

import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { findLast } from '../../ui/list.ts'
import { sanitizeName } from '../../ui/text.ts'
import type { ConversationState } from '../desk/conversation.ts'
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'

export type Email = SiteResponse<'EmailHeadersView'>
export type EmailPage = SiteResponse<'ConversationEmails'>

/** The node's notes that repeat a card's warning, the heading of a side conversation, or the line of a moved email. */
const SHOWN_BY_CARDS = /^(The email above did not pass DMARC|A side conversation was started|An email was moved)/
const RETRY_MS = 3000
/** Signed URLs are valid for an hour. */
const RENEW_MS = 30 * 60_000

/** Returns the emails from the event `first` on. */
export async function loadEmails(api: Pick<SiteApi, 'get'>, session: string, first: number): Promise<EmailPage> {
  const path = `conversations/${session}/emails`
  let all = await api.get<EmailPage>(path)
  while (all.next !== null && all.next > first) {
    const { emails, next } = await api.get<EmailPage>(`${path}?before=${all.next}`)
    all = { ...all, emails: [...emails, ...all.emails], next }
  }
  return all
}

/** The requests in flight, which the log and the side panel share. */
const requests = new Map<string, Promise<EmailPage | null>>()

/** Null until they have loaded, and on other channels. */
export function useEmails(api: SiteApi, { session, view, items }: ConversationState): EmailPage | null {
  const [page, setPage] = useState<EmailPage | null>(null)
  const isEmail = view?.channel === 'email'
  const first = items[0]?.seq ?? 1
  const last = findLast(items, item => item.kind === 'message' && item.seq !== null)
  const delivery = last?.kind === 'message' ? last.outbound?.state : undefined
  // Moving an email recalls its messages.
  const recalled = items.filter(item => item.kind === 'message' && item.isRecalled).length
  const key = [session, first, last?.seq, delivery, recalled, view?.link?.address].join()
  useEffect(() => {
    if (!isEmail) return
    let isWanted = true
    let timer: ReturnType<typeof setTimeout> | undefined
    const load = async () => {
      const request =
        requests.get(key) ??
        loadEmails(api, session, first)
          .catch(() => null)
          .finally(() => requests.delete(key))
      requests.set(key, request)
      const found = await request
      if (!isWanted) return
      if (found) setPage(before => reuseUnchanged(before, found))
      timer = setTimeout(load, found ? RENEW_MS : RETRY_MS)
    }
    void load()
    return () => {
      isWanted = false
      clearTimeout(timer)
    }
  }, [api, isEmail, key])
  return page
}

export const emailOf = (page: EmailPage | null, seq: number | null): Email | undefined =>
  seq === null ? undefined : page?.emails.find(({ of, last }) => of !== null && of <= seq && seq <= (last ?? of))

/** The messages of this message's email, oldest first. */
export const partsOf = (item: MessageItem, email: Email | undefined, items: readonly TimelineItem[]): MessageItem[] =>
  email?.of && email.last && email.last > email.of
    ? items.filter(
        (each): each is MessageItem =>
          each.kind === 'message' && each.seq !== null && each.seq >= (email.of ?? 0) && each.seq <= (email.last ?? 0),
      )
    : [item]

/** The name or address of the person who wrote the email. A form or a group names them in Reply-To. */
export function authorOf({ author, from, reply_to }: Pick<Email, 'author' | 'from' | 'reply_to'>): string {
  return sanitizeName([from, ...reply_to].find(each => each?.address === author)?.name || author)
}

/** Cards show the subject. Only an email from before 0.4.0, which has no card, keeps the line that sets it. */
export function withoutSubjectLines(items: readonly TimelineItem[], page: EmailPage | null): TimelineItem[] {
  let lacksCard = false
  return items.filter(item => {
    if (item.kind === 'message' && item.from === 'visitor')
      lacksCard = page !== null && item.seq !== null && !page.emails.some(({ of }) => (of ?? 0) <= (item.seq ?? 0))
    if (item.kind === 'note' && !item.agent && SHOWN_BY_CARDS.test(item.text)) return lacksCard
    const isSubject = item.kind === 'activity' && item.activity === 'attribute' && item.event.name === 'subject'
    return !isSubject || item.by === 'agent' || lacksCard
  })
}

/** Paths are relative to the node's root, which a proxy may serve under a subpath. */
export const urlOf = (api: SiteApi, path: string) => new URL(path.replace(/^\//, ''), api.nodes[0]).href
