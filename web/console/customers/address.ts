// A customer's email addresses: where each is stored, and who can change it.
import type { SiteApi } from '../../api/site-api.ts'
import type { Role } from '../../api/types.ts'
import { isSupervisor } from '../permissions.ts'
import { type Customer, type CustomerProfile, fetchCustomers } from './customer.ts'

export type Address = CustomerProfile['addresses'][number]

const CANDIDATES_MAX = 10

/** The attribute for a further address. It replaces none, except one that a visitor only typed. */
export function freeAttribute({ customer, addresses }: CustomerProfile): string {
  if (addresses.every(({ origin }) => origin === 'typed')) return 'email'
  const taken = new Set([...Object.keys(customer.attributes), ...addresses.map(({ attribute }) => attribute)])
  let number = 2
  while (taken.has(`email_${number}`)) number++
  return `email_${number}`
}

/** The other customer whom saving this address would merge with this one. Different user IDs are never merged. */
export async function findOwner(api: Pick<SiteApi, 'get'>, own: Customer, text: string): Promise<Customer | undefined> {
  const { customers } = await fetchCustomers(api, text, null, CANDIDATES_MAX)
  const others = customers.filter(({ session, user }) => session !== own.session && !(user && own.user))
  const profiles = await Promise.all(others.map(one => api.get<CustomerProfile>(`customers/${one.session}/profile`)))
  const isLinking = ({ address, links }: Address) => links && address.toLowerCase() === text.toLowerCase()
  return profiles.find(({ customer, addresses }) => customer.session !== own.session && addresses.some(isLinking))
    ?.customer
}

/** The other customer to whom saving this address would link a conversation. */
export const findOwnerForSession = async (api: Pick<SiteApi, 'get'>, session: string, text: string) =>
  findOwner(api, await api.get<Customer>(`customers/${session}`), text)

/** Only attributes can be edited. A chat that its visitor signed in from passes edits on to the user. */
export function canEdit({ session, attribute }: Address, { identities }: CustomerProfile, role: Role): boolean {
  const holder = identities.find(({ details }) => details.session === session)
  if (role === 'viewer' || attribute === null || holder?.link === 'merge') return false
  return isSupervisor(role) || attribute !== 'email' || !holder?.details.identified
}

/** Sets or removes an address of the customer's first session. */
export const saveCustomerAddress = (api: Pick<SiteApi, 'write'>, session: string, name: string, text: string | null) =>
  api.write('PUT', `customers/${session}`, name === 'email' ? { email: text } : { attributes: { [name]: text } })

/** Sets or removes an address of this session, whichever customer it belongs to. */
export const saveSessionAddress = (api: Pick<SiteApi, 'write'>, session: string, name: string, text: string | null) =>
  api.write('PUT', `conversations/${session}/attributes`, { visitor: { [name]: text } })
