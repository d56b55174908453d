// Finds the people whom Change customer suggests.
import { isAddress } from '../desk/envelope.ts'

export interface Contact {
  address: string
  name: string | null
}

const FROM_LINE = /^[>*\s]{0,8}(?:From|发件人)\*{0,2} ?[:：](.{1,300})$/gm

/** Reads `Ada <ada@example.org>`, Outlook's `Ada [mailto:ada@example.org]`, or an address alone. */
export function parseContact(text: string): Contact | null {
  const plain = text.normalize('NFKC').trim()
  const [, name = '', bracketed] = /^([^<[]*)[<[](?:mailto:)?([^<>[\]]+)/.exec(plain) ?? []
  const address = (bracketed ?? plain).trim().toLowerCase()
  return isAddress(address) ? { address, name: name.replace(/["*]/g, '').trim() || null } : null
}

/** The senders of the emails that this text forwards. */
export const forwardedSenders = (text: string): Contact[] =>
  Array.from(text.matchAll(FROM_LINE), ([, line = '']) => parseContact(line) ?? []).flat()
