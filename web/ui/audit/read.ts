// Reads the audit log backward. The API pages only forward.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import type { Entry } from './sentence.ts'

export type AuditPage = Override<SiteResponse<'AuditView'>, { entries: readonly Entry[] }>
export type Read = (query: string) => Promise<AuditPage>

/** Returns the seq of the first entry at or after a time, or the seq after the newest entry. */
export async function seqAt(read: Read, ms: number): Promise<number> {
  const { cut, head } = await read('limit=1')
  let [low, high] = [cut.seq + 1, head.seq + 1]
  while (low < high && Number.isFinite(ms)) {
    const middle = Math.floor((low + high) / 2)
    const [entry] = (await read(`after=${middle - 1}&limit=1`)).entries
    if (entry && entry.ts_ms < ms) low = middle + 1
    else high = middle
  }
  return high
}

/** Returns up to `count` entries before the seq `end`, newest first, and the `end` of the next older page. */
export async function readBefore(read: Read, end: number, count: number) {
  const start = Math.max(0, end - 1 - count)
  const entries: Entry[] = []
  for (let after = start; ; ) {
    // The size limit of a response can cut a page short.
    const page = await read(`after=${after}&limit=${count}`)
    entries.push(...page.entries.filter(({ seq }) => seq > after && seq < end))
    const last = page.entries.at(-1)?.seq ?? after
    if (last >= end - 1 || last <= after)
      return { entries: entries.reverse(), next: start > page.cut.seq ? start + 1 : null }
    after = last
  }
}

/** Each action has a start entry and an end entry, which are shown as one row. */
export function actionsOf(entries: readonly Entry[]): Entry[] {
  const ended = new Set(entries.map(({ begun }) => begun))
  return entries.filter(({ phase, seq }) => phase !== 'begun' || !ended.has(seq))
}
