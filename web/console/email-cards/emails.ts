// Matches the headers of a conversation's emails with the items of its log.

import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import { sanitizeName } from '../../ui/text.ts'
import { usePart } from '../conversation/use-part.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { type EmailPage, withEarlierEmails } from '../desk/pane.ts'
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'

export type Email = SiteResponse<'EmailHeadersView'>
export type { EmailPage }

/** The node's notes that repeat a card's warning, the heading of a side conversation, or the line of a moved email. */
const SHOWN_BY_CARDS = /^(The email above did not pass DMARC|A side conversation was started|An email was moved)/

/** Returns the emails from the event `first` on. */
export async function loadEmails(api: Pick<SiteApi, 'get'>, session: string, first: number): Promise<EmailPage> {
  return withEarlierEmails(api, session, await api.get<EmailPage>(`conversations/${session}/emails`), first)
}

/** Null until they have loaded, and on other channels. */
export function useEmails({ session, emails }: ConversationState): EmailPage | null {
  usePart(session, 'emails')
  return emails ?? null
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
