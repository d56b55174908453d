// Turns messages into a draft: an email that is undone or has failed. It also updates a draft's recipients.
import { ApiError } from '../../protocol/api.ts'
import type { FileInfo } from '../../protocol/state.ts'
import { findLast } from '../../ui/list.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import { hasContent } from '../desk/drafts.ts'
import type { Audience } from '../desk/envelope.ts'
import type { MessageItem } from '../desk/timeline.ts'
import type { Screen } from '../screen.ts'
import { keyOf, replyOf } from './audience.ts'

/** An undo must not wait for large files, because the email leaves meanwhile. */
const UNDO_FILES_MS = 3000

type Addresses = readonly { address: string }[]

/** The fields of `GET conversations/{session}/emails` that the composer uses. */
export interface ThreadEmails {
  emails: readonly {
    of: number | null
    last: number | null
    author: string
    from?: { address: string } | null
    reply_to?: Addresses
    subject: string
    to: Addresses
    cc: Addresses
    bcc: Addresses
    has_signature: boolean
    message_id?: string
    verification?: string
    is_from_teammate?: boolean
    reply?: (Audience & { offered: readonly string[]; new?: readonly string[]; subject?: string }) | null
  }[]
  thread: {
    subject: string
    to: string
    cc: readonly string[]
    signature: string | null
    quoting: boolean
    former_addresses?: readonly string[]
    linked_addresses?: readonly string[]
  } | null
  customer_since?: number
}

export async function download({ url, name, type }: FileInfo, signal: AbortSignal | null = null): Promise<File> {
  const response = await fetch(url, { signal })
  if (!response.ok) throw new Error(`the file's URL returned ${response.status}`)
  return new File([await response.blob()], name, { type })
}

/** Takes back a waiting email, and puts it before the draft. It throws if the email has already left. */
export async function undoEmail(desk: Desk, conversation: Conversation, item: MessageItem): Promise<void> {
  // The undo deletes the files.
  const copy = await copyEmail(desk, conversation, item, AbortSignal.timeout(UNDO_FILES_MS))
  await desk.api.writeWithRetry('POST', `conversations/${conversation.session}/events`, { recall: { of: item.seq } })
  addToDraft(desk, conversation, copy)
  // The composer still takes the undone email for the newest, and would report its removal as a newer one.
  desk.drafts.setAudience(conversation.session, copy.audienceWithout)
  await conversation.refresh()
}

/** Takes back the agent's last email after the event `after`. Returns why it could not, or null. */
export async function undoReply(desk: Desk, session: string, after: number) {
  const conversation = desk.conversation(session)
  const own = conversation.state.items.filter(
    (item): item is MessageItem => item.kind === 'message' && item.agent === desk.state.me.agent,
  )
  const item = findLast(own, ({ seq }) => (seq ?? 0) > after)
  // A rejected reply stays in the log as not sent.
  if (!item) return own.at(-1)?.delivery === 'failed' ? null : 'not_stopped'
  if (item.isRecalled) return null
  try {
    await undoEmail(desk, conversation, item)
    return null
  } catch (error) {
    return error instanceof ApiError && !error.isTemporary ? 'too_late' : 'not_stopped'
  }
}

/** Puts an email that was not delivered before the draft. */
export async function editEmail(desk: Desk, conversation: Conversation, item: MessageItem): Promise<void> {
  addToDraft(desk, conversation, await copyEmail(desk, conversation, item, null))
}

/**
 * Gives a draft the Cc of the newest email after the event `after` whose reply has the same To. Returns whether there
 * is one. To never changes, because the text was written for that person.
 */
export async function updateRecipients({ api, drafts }: Desk, session: string, after: number, defaults: Audience) {
  const { emails } = await api.get<ThreadEmails>(`conversations/${session}/emails`)
  const { envelope } = drafts.get(session)
  const to = envelope?.to ?? defaults.to
  const latest = findLast(emails, ({ of, reply }) => (of ?? 0) > after && !!reply?.to.some(one => to.includes(one)))
  if (!latest?.reply) return false
  const { cc } = latest.reply
  drafts.setAudience(session, { to: defaults.to, cc })
  // The agent's own additions and removals stay.
  const isKept = (address: string) => cc.includes(address) || !defaults.cc.includes(address)
  if (envelope?.cc) drafts.setEnvelope(session, { ...envelope, cc: envelope.cc.filter(isKept) })
  return true
}

/** Resolves a side conversation whose only email was undone. Sending its draft reopens it. */
export function resolveIfEmpty(desk: Desk, { session, state, isMine, head }: Conversation): void {
  const isEmpty = !state.hasEarlier && state.items.every(item => item.kind !== 'message' || item.isRecalled)
  if (isMine && isEmpty) desk.resolve(session, head).catch(() => {})
}

/** Shows the draft of a side conversation, if the ticket that contains it is open. */
export function resumeSideDraft(screen: Screen, session: string): void {
  const open = screen.desk.tickets.get(screen.state.activeSession ?? '')
  if (!open?.side && open?.linked?.includes(session)) screen.writeSide({ session })
}

async function copyEmail({ api }: Desk, { session }: Conversation, item: MessageItem, signal: AbortSignal | null) {
  const [files, page] = await Promise.all([
    Promise.all(item.files.map(file => download(file, signal).catch(() => null))),
    api.get<ThreadEmails>(`conversations/${session}/emails`),
  ])
  const { emails, customer_since = 0 } = page
  const email = emails.find(({ of }) => of === item.seq)
  const audienceWithout = replyOf({ ...page, emails: emails.filter(other => other !== email) }, 0)?.audience
  // An email that was resent after the change already has the new customer.
  const hasCustomer = email?.to.some(({ address }) => address === page.thread?.to)
  return { item, files, email, audienceWithout, isForEarlierCustomer: (item.seq ?? 0) < customer_since && !hasCustomer }
}

function addToDraft({ drafts }: Desk, conversation: Conversation, copy: Awaited<ReturnType<typeof copyEmail>>) {
  const { session } = conversation
  const { item, files, email } = copy
  const draft = drafts.get(session)
  if (email) {
    const list = (all: Addresses) => all.map(({ address }) => address)
    const recipients = { to: list(email.to), cc: list(email.cc), bcc: list(email.bcc) }
    const started = { ...recipients, ...draft.audience, ...draft.envelope }
    // Only the agent can say who may read texts that were written for different people.
    const mustChoose = copy.isForEarlierCustomer || (hasContent(draft) && keyOf(started) !== keyOf(recipients))
    drafts.setEnvelope(session, {
      ...(mustChoose ? { to: [], cc: [], bcc: [] } : recipients),
      subject: email.subject,
      signature: email.has_signature,
    })
  }
  drafts.setText(session, 'reply', [item.text, draft.reply].filter(Boolean).join('\n\n'))
  // The composer reports the names that have no file.
  drafts.setFileNames(session, 'reply', [...draft.fileNames, ...item.files.map(({ name }) => name)])
  for (const file of files) if (file) conversation.upload('reply', file)
}
