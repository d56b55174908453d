// The identity under which a node stores a plain reply from `POST …/events`. A `send` with the same identity is the same
// message, so a reply can be retried on either path. See "Switch between the socket and HTTP" in docs/PROTOCOL.md.

/** The device of every write that an agent makes over HTTP. */
export const HTTP_DEVICE = 'rest'

export interface PlainReply {
  text: string
  reply_to?: number
}

/** Returns the `cid` that a node derives. Rejects on a page without HTTPS, where browsers have no `crypto.subtle`. */
export async function replyCid(token: string, key: string, { text, reply_to = 0 }: PlainReply): Promise<string> {
  const [content, login] = await Promise.all([sha256(`${reply_to}\n${text}`), sha256(token)])
  return sha256(`say ${content}\n${login}\n${key}`)
}

async function sha256(text: string): Promise<string> {
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))
  return Array.from(new Uint8Array(hash), byte => byte.toString(16).padStart(2, '0')).join('')
}
