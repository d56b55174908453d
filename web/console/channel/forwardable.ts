import type { ConversationState } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import type { Email } from '../email-cards/emails.ts'
import { splitTrimmed } from '../email-cards/layout.ts'
import type { useChannelWords } from './words.ts'

type Thread = Pick<ConversationState, 'session' | 'items'>
export type Forwardable = MessageItem & { session: string }

export const mergedKey = (session: string, key: string) => `${session}/${key}`

/** The messages of a thread and of those merged into it, oldest first. Only the thread's own keep their keys. */
export function forwardable(thread: Thread, sources: readonly Thread[]): Forwardable[] {
  const merged = sources.flatMap(({ session, items }) =>
    items.map(item => ({ ...item, session, key: mergedKey(session, item.key) })),
  )
  return [...thread.items.map(item => ({ ...item, session: thread.session })), ...merged]
    .filter((item): item is Forwardable => item.kind === 'message' && !item.isRecalled)
    .sort((a, b) => a.at - b.at)
}

type Headers = Pick<Email, 'of' | 'author' | 'from' | 'reply_to' | 'to' | 'cc' | 'subject'>

/** A message below its headers, as a mail program forwards it. Bcc is never shown. */
export function forwardedText(
  item: Pick<MessageItem, 'seq' | 'at' | 'text' | 'trimmed'>,
  email: Headers | undefined,
  t: ReturnType<typeof useChannelWords>,
): string {
  const text = [item.text, splitTrimmed(item.trimmed).signature].filter(Boolean).join('\n\n')
  // A long email has its headers above its first message.
  if (email && email.of !== item.seq) return text
  const list = (all: Headers['to'] = []) => all.map(({ name, address }) => (name ? `${name} <${address}>` : address))
  const name = email && [email.from, ...email.reply_to].find(each => each?.address === email.author)?.name
  const fields = [
    ['email.from', list(email && [{ name: name ?? '', address: email.author }]).join()],
    ['email.date', new Date(item.at).toLocaleString(t.locale, { dateStyle: 'medium', timeStyle: 'long' })],
    ['email.subject', email?.subject],
    ['email.to', list(email?.to).join(', ')],
    ['email.cc', list(email?.cc).join(', ')],
  ] as const
  const header = fields.flatMap(([label, value]) => (value ? `${t(label)}: ${value}` : []))
  return [t('email.forwarded'), ...header, '', text].join('\n').trimEnd()
}
