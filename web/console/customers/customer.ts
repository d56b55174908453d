// The API's customer type, and helpers that name and fetch customers.
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { AttributeView } from '../../api/types.ts'
import type { ConsoleTranslator } from '../../ui/console-words.ts'
import { visitorName } from '../../ui/names.ts'

export type Customer = SiteResponse<'Customer'>
export type CustomerProfile = SiteResponse<'CustomerProfile'>
export type CustomerPage = SiteResponse<'Customers'>

const QUERY_BYTES_MAX = 128

export const customerName = ({ session, name, email, phone, user }: Customer, t: ConsoleTranslator) =>
  visitorName({ session, name: name ?? email ?? phone ?? user }, session, t)

/** Links the customer of `session` to the customer of `parent`. Unlinking undoes it. */
export const mergeCustomers = (api: Pick<SiteApi, 'write'>, session: string, parent: string) =>
  api.write('PUT', `customers/${session}/parent`, { parent })

/** Whether `parent` keeps their name and main address when `other` is merged into them. It repeats the node's rule. */
export function keepsDetails(parent: CustomerProfile, other: CustomerProfile): boolean {
  const isUser = ({ identities }: CustomerProfile) => identities[0]?.source === 'user'
  const isAnonymous = ({ identities }: CustomerProfile) => identities.every(({ source }) => source === 'anonymous')
  if (isUser(other)) return isUser(parent)
  return !isAnonymous(parent) || parent.addresses.some(({ links }) => links) || isAnonymous(other)
}

/** The site's own visitor attributes. It skips `phone`, which older sites defined before it was built in. */
export async function fetchAttributes(api: Pick<SiteApi, 'get'>): Promise<AttributeView[]> {
  const { attributes } = await api.get<{ attributes: AttributeView[] }>('attributes')
  return attributes.filter(({ whose, name }) => whose === 'visitor' && name !== 'phone')
}

/** A short or empty page is the last one only if its `next` is null. */
export function fetchCustomers(
  api: Pick<SiteApi, 'get'>,
  query: string,
  after: string | null,
  limit: number,
): Promise<CustomerPage> {
  const { read } = new TextEncoder().encodeInto(query, new Uint8Array(QUERY_BYTES_MAX))
  const q = query.slice(0, read).trim()
  return api.get(`customers?${new URLSearchParams({ limit: String(limit), ...(q && { q }), ...(after && { after }) })}`)
}
