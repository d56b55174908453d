// Turns messages into a draft: an email that is undone, or messages that are forwarded.
import type { SiteSchema } from '../../api/schemas.ts'
import type { FileInfo } from '../../protocol/state.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import type { MessageItem } from '../desk/timeline.ts'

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
    reply?: SiteSchema<'EmailAudience'> | null
  }[]
  thread: { subject: string; to: string; cc: readonly string[]; signature: string | null; quoting?: boolean } | null
  customer_since?: number
}

export async function download({ url, name, type }: FileInfo, signal: AbortSignal | null = null): Promise<File> {
  const response = await fetch(url, { signal })
  if (!response.ok) throw new Error(`the file's URL returned ${response.status}`)
  return new File([await response.blob()], name, { type })
}

/** Takes back a waiting email, and puts it before the draft. It throws if the email has already left. */
export async function undoEmail(desk: Desk, conversation: Conversation, item: MessageItem): Promise<void> {
  const { session } = conversation
  const { api, drafts } = desk
  const { seq, text } = item
  // The undo deletes the files.
  const signal = AbortSignal.timeout(UNDO_FILES_MS)
  const [files, sent] = await Promise.all([
    Promise.all(item.files.map(file => download(file, signal).catch(() => null))),
    api.get<ThreadEmails>(`conversations/${session}/emails`),
  ])
  await api.writeWithRetry('POST', `conversations/${session}/events`, { recall: { of: seq } })
  const email = sent.emails.find(({ of }) => of === seq)
  const list = (all: Addresses) => all.map(({ address }) => address)
  if (email)
    drafts.setEnvelope(session, {
      to: list(email.to),
      cc: list(email.cc),
      bcc: list(email.bcc),
      subject: email.subject,
      signature: email.has_signature,
    })
  drafts.setText(session, 'reply', [text, drafts.get(session).reply].filter(Boolean).join('\n\n'))
  // The composer reports the names that have no file.
  drafts.setFileNames(session, 'reply', [...drafts.get(session).fileNames, ...item.files.map(({ name }) => name)])
  for (const file of files) if (file) conversation.upload('reply', file)
  await conversation.refresh()
}
