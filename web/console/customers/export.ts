// Collects all customers and writes them as a CSV file that the import can read again.
import type { SiteApi } from '../../api/site-api.ts'
import type { AttributeView } from '../../api/types.ts'
import { ApiError } from '../../protocol/api.ts'
import { type Cell, writeCsv } from './csv.ts'
import { type Customer, type CustomerPage, fetchCustomers } from './customer.ts'
import { withRetry } from './retry.ts'
import type { CustomerTranslator } from './words.ts'

const PAGE_SIZE = 200
/** Allows for differences between the clocks of nodes. */
const OVERLAP_MS = 5000
/** Spreadsheets round longer numbers, and in some regions misread a decimal point. Those are written as text. */
const SAFE_NUMBER = /^(?:0|-?[1-9]\d{0,10})$/

/** Every customer that matches `query`. Rejects when `signal` is aborted. */
export async function collectCustomers(
  api: Pick<SiteApi, 'get'>,
  query: string,
  signal: AbortSignal,
  onProgress: (count: number) => void,
): Promise<Customer[]> {
  const found = new Map<string, Customer>()
  const fetchComplete = async (after: string | null) => {
    const page = await fetchCustomers(api, query, after, PAGE_SIZE)
    if (page.partial) throw new ApiError(503)
    return page
  }
  const readSince = async (since: number) => {
    for (let after: string | null = null; ; ) {
      const cursor: string | null = after
      const { customers, next }: CustomerPage = await withRetry(() => fetchComplete(cursor), signal)
      for (const customer of customers) found.set(customer.session, customer)
      onProgress(found.size)
      if (next === null || customers.some(({ at_ms }) => at_ms < since)) return
      after = next
    }
  }
  await readSince(0)
  // A customer who became active meanwhile has moved to the pages that were already read.
  const [newest] = found.values()
  if (newest) await readSince(newest.at_ms - OVERLAP_MS)
  return [...found.values()]
}

export function customersCsv(
  customers: readonly Customer[],
  attributes: readonly AttributeView[],
  t: CustomerTranslator,
): Promise<Blob> {
  const now = Date.now()
  const columns: [string, (customer: Customer) => Cell][] = [
    [t('contact.name'), ({ name }) => name],
    [t('contact.email'), ({ email }) => email],
    [t('contact.phone'), ({ phone }) => phone],
    [t('contact.user_id'), ({ user }) => user],
    ...attributes.map(({ name, title, type }): (typeof columns)[number] => [
      title || name,
      ({ attributes: { [name]: value } }) =>
        type === 'number' && SAFE_NUMBER.test(value ?? '') ? Number(value) : value,
    ]),
    [t('visitor.verified'), ({ identified }) => t(identified ? 'visitor.yes' : 'visitor.no')],
    [t('block.blocked'), ({ blocked_until_ms }) => t((blocked_until_ms ?? 0) > now ? 'visitor.yes' : 'visitor.no')],
    [t('customers.conversation_count'), ({ conversations }) => conversations],
    [t('filter.last_activity'), ({ at_ms }) => ({ value: localTime(at_ms) })],
    [t('customers.session_id'), ({ session }) => session],
  ]
  return writeCsv(
    columns.map(([title]) => title),
    customers,
    customer => columns.map(([, read]) => read(customer)),
  )
}

/** `2026-01-31 14:05`, which spreadsheets read as a date. */
export const localTime = (at: number) =>
  new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16).replace('T', ' ')
