// Computes the limits that a messaging platform puts on replies.
import type { ChannelLink } from '../../api/types.ts'
import { byteLength } from '../../ui/sizes.ts'

const LAST_HOUR_MS = 3_600_000

export type WindowState = 'open' | 'ending' | 'closed' | 'used'

export function windowState({ reply_until_ms, messages_left }: ChannelLink, now: number): WindowState {
  const left_ms = (reply_until_ms ?? Infinity) - now
  if (left_ms <= 0) return 'closed'
  if (messages_left === 0) return 'used'
  return messages_left === 1 || left_ms <= LAST_HOUR_MS ? 'ending' : 'open'
}

/** Estimates how many messages a text is split into. The server removes formatting and chooses where to split. */
export function countParts({ text_max, text_unit }: ChannelLink, text: string): number {
  return text_max ? Math.ceil((text_unit === 'bytes' ? byteLength(text) : text.length) / text_max) : 1
}
