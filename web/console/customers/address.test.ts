import { expect, it } from 'vitest'
import { type Address, canEdit, findOwner, findOwnerForSession, freeAttribute } from './address.ts'
import { type Customer, type CustomerProfile, keepsDetails } from './customer.ts'

const address = (origin: string, attribute: string | null, session = 'user') =>
  ({ origin, attribute, session }) as Address
const identities = [
  { details: { session: 'user', identified: true }, link: null },
  { details: { session: 'added', identified: false }, link: 'staff' },
  { details: { session: 'chat', identified: false }, link: 'merge' },
]
const profile = (addresses: Address[], attributes = {}) =>
  ({ customer: { attributes }, identities, addresses }) as unknown as CustomerProfile

it('a new address replaces none that gets email', () => {
  expect(freeAttribute(profile([]))).toBe('email')
  expect(freeAttribute(profile([address('typed', null)]))).toBe('email')
  expect(freeAttribute(profile([address('sender', null)]))).toBe('email_2')
  const two = [address('site', 'email'), address('teammate', 'email_2')]
  expect(freeAttribute(profile(two, { email_3: 'not an address' }))).toBe('email_4')
})

it("only supervisors edit a signed-in user's address", () => {
  const all = [
    address('site', 'email'),
    address('teammate', 'email_2'),
    address('teammate', 'email', 'added'),
    address('confirmed', 'email', 'chat'),
    address('typed', null),
  ]
  const editable = (role: 'viewer' | 'agent' | 'supervisor') => all.map(each => canEdit(each, profile(all), role))
  expect(editable('supervisor')).toEqual([true, true, true, false, false])
  expect(editable('agent')).toEqual([false, true, true, false, false])
  expect(editable('viewer')).not.toContain(true)
})

it('finds the other customer whom an address would merge', async () => {
  const ownerOf = async (other: object, links: boolean, address = 'kit@home.example') => {
    const found = { customers: [other], customer: other, addresses: [{ address, links }] }
    const api = { get: async () => found } as unknown as Parameters<typeof findOwner>[0]
    return (await findOwner(api, { session: 'own', user: '1' } as Customer, 'Kit@home.example'))?.session
  }
  expect(await ownerOf({ session: 'kit' }, true)).toBe('kit')
  expect(await ownerOf({ session: 'kit' }, false)).toBeUndefined()
  expect(await ownerOf({ session: 'kit' }, true, 'nikit@home.example')).toBeUndefined()
  expect(await ownerOf({ session: 'kit', user: '2' }, true)).toBeUndefined()
  expect(await ownerOf({ session: 'own' }, true)).toBeUndefined()
})

it("an address links a chat only if it is not its own customer's", async () => {
  const ownerFor = async (own: string) => {
    const kit = { session: 'kit' }
    const found = { customers: [kit], customer: kit, addresses: [{ address: 'kit@home.example', links: true }] }
    const get = async (path: string) => (path === 'customers/chat' ? { session: own } : found)
    const api = { get } as unknown as Parameters<typeof findOwner>[0]
    return (await findOwnerForSession(api, 'chat', 'kit@home.example'))?.session
  }
  expect(await ownerFor('chat')).toBe('kit')
  expect(await ownerFor('kit')).toBeUndefined()
})

it('a merge keeps the main address of the chosen customer, a user or a known customer', () => {
  const from = (source: string, links = false) =>
    ({ identities: [{ source }], addresses: [{ links }] }) as unknown as CustomerProfile
  expect(keepsDetails(from('channel'), from('added'))).toBe(true)
  expect(keepsDetails(from('added'), from('user'))).toBe(false)
  expect(keepsDetails(from('anonymous'), from('channel'))).toBe(false)
  expect(keepsDetails(from('anonymous', true), from('added'))).toBe(true)
})
