// Encrypts and decrypts messages and notes. No node has checked a decrypted message, so it is untrusted input.
import { FILES_MAX, TEXT_BYTES_MAX } from '../actions.ts'
import type { Encrypted, SendBody, SessionEvent, WireFile } from '../frames.ts'
import type { OutboxEntry } from '../outbox.ts'
import { withoutContent } from './events.ts'
import { type Bytes, fields, fromBase64, open, seal, toBase64, utf8 } from './suite.ts'

const NAME_CHARS_MAX = 255
/** 32 KiB in Base64. */
const DATA_CHARS_MAX = 43_692

type Header = Omit<Encrypted, 'data'>

const context = ({ note }: Header, session: string, sender: string) =>
  fields(note ? 'note' : 'message', session, sender)

/** `sender` is `visitor` or the agent's ID. */
export async function encryptMessage(
  secret: Bytes,
  header: Header,
  { session, sender }: { session: string; sender: string },
  { body, files = [] }: Pick<OutboxEntry, 'body' | 'files'>,
): Promise<SendBody> {
  if (files.some(({ key }) => !key)) throw new Error('a file was uploaded before the conversation was encrypted')
  const plaintext = JSON.stringify({
    text: body.note?.text ?? body.text,
    reply_to: body.reply_to,
    ...(files.length > 0 && { files: files.map(({ id, name, type, bytes, key }) => ({ id, name, type, bytes, key })) }),
  })
  const data = toBase64(await seal(secret, context(header, session, sender), utf8(plaintext)))
  if (data.length > DATA_CHARS_MAX) throw new RangeError('the message is too long')
  return { encrypted: { ...header, data }, ...(files.length > 0 && { attachments: files.map(({ id }) => id) }) }
}

/** Rejects if the key is wrong, or the message was changed or is malformed. */
export async function decryptMessage(secret: Bytes, event: SessionEvent, encrypted: Encrypted): Promise<SessionEvent> {
  const { session, from, attachments = [] } = event
  const sender = from?.kind === 'visitor' ? 'visitor' : from?.kind === 'agent' && from.id !== 'visitor' && from.id
  if (!sender || encrypted.data.length > DATA_CHARS_MAX) throw new Error('invalid encrypted event')
  const plaintext = await open(secret, context(encrypted, session, sender), fromBase64(encrypted.data))
  const { text = '', reply_to, files = [] } = JSON.parse(new TextDecoder().decode(plaintext))
  if (
    typeof text !== 'string' ||
    utf8(text).length > TEXT_BYTES_MAX ||
    !Array.isArray(files) ||
    files.length > FILES_MAX
  )
    throw new Error('invalid plaintext')
  return {
    ...withoutContent(event),
    text,
    attachments: attachments.flatMap(upload =>
      describeFile(
        upload,
        files.find(file => file?.id === upload.id),
      ),
    ),
    ...(Number.isSafeInteger(reply_to) && { reply_to }),
  }
}

/** The URL comes from the node, never from the sender. The sender's media type is ignored: files are download-only. */
function describeFile(upload: WireFile, { name, bytes, key }: Record<string, unknown> = {}): WireFile[] {
  if (typeof name !== 'string' || typeof key !== 'string' || !key) return []
  const size = typeof bytes === 'number' && bytes >= 0 ? Math.min(bytes, upload.bytes) : upload.bytes
  return [
    {
      id: upload.id,
      url: upload.url,
      name: name.slice(-NAME_CHARS_MAX),
      type: 'application/octet-stream',
      bytes: size,
      key,
    },
  ]
}
