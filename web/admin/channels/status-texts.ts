// Chooses the texts for an account's status.
import { adminChannelsEn } from '../../ui/words/admin-channels-en.ts'
import type { Account } from './platforms.ts'

type Key = keyof typeof adminChannelsEn

/** The text for the code of a left-out message. A later release may send codes that this page does not know. */
export function reasonKey(code: string): Key {
  const key = `left_out.${code}`
  return key in adminChannelsEn ? (key as Key) : 'left_out.other'
}

/** What the account has received last, and when. */
export function lastMessage({ received_ms, left_out }: Account): { key: Key; at_ms?: number } {
  if (received_ms) return { key: 'channel_account.received', at_ms: received_ms }
  const [newest] = left_out
  return newest ? { key: 'channel_account.only_left_out', at_ms: newest.at_ms } : { key: 'channel_account.waiting' }
}

/** The text for a finding of a connection test, or null if only the node's own text explains it. */
export function findingKey(code: string): Key | null {
  const key = `finding.${code}`
  return key in adminChannelsEn ? (key as Key) : null
}

/** If an error persists, a retry reports it again within this time. */
const ERROR_REPEATS_MS = 900_000

export const isFailing = ({ error, received_ms }: Account) =>
  !!error && (Date.now() - error.at_ms < ERROR_REPEATS_MS || (received_ms ?? 0) < error.at_ms)
