import { expect, it } from 'vitest'
import { type Account, ADDRESS_FIELD, bodyOf, mailboxesWithoutAutoReplies, nameFor, newDraft } from './platforms.ts'

const named = (display_name: string) => ({ ...newDraft('email'), display_name })

it('derives a free name from a display name in any script', () => {
  const name = nameFor(named('售后邮箱'), [])
  expect(name).toMatch(/^email-[a-z0-9]+$/)
  expect(nameFor(named('售后邮箱'), [name.toUpperCase()])).toBe(`${name}-2`)
  expect(nameFor(named('销售邮箱'), [])).not.toBe(name)
  expect(nameFor(named('Café Orders'), [])).toBe('cafe-orders')
})

it("checks a mailbox's address in the page, which has a translated error", () => {
  const addresses = ['售后@example.cn', 'help', 'help @example.com', 'a@example.com,b@example.com']
  expect(addresses.filter(address => ADDRESS_FIELD.format?.[0].test(address))).toEqual(['售后@example.cn'])
})

it('sends the display name only if it differs from the name', () => {
  expect(bodyOf(named('售后邮箱'), 'email', null).display_name).toBe('售后邮箱')
  expect(Object.keys(bodyOf(named('shop'), 'shop', null))).not.toContain('display_name')
})

it('sends only the fields that the admin has set or changed', () => {
  const fields = { address: 'help@shop.example', quoting: 'on' }
  const draft = { ...named('shop'), fields: { ...named('shop').fields, ...fields } }
  expect(bodyOf(named('shop'), 'shop', null).fields).toStrictEqual({})
  expect(bodyOf(draft, 'shop', null).fields).toStrictEqual(fields)
  const saved = { ...draft, name: 'shop', fields: { ...fields, quoting: 'off' } } as unknown as Account
  expect(bodyOf(draft, 'shop', saved).fields).toStrictEqual({ quoting: 'on' })
})

it('names the mailboxes that neither verify senders nor allow an acknowledgment', () => {
  const fields = [{}, { acknowledgment: 'on' }, { trusted_authserv: 'mx.google.com' }]
  const accounts = fields.map((each, at) => ({ ...newDraft('email'), name: `m${at}`, fields: each }) as Account)
  expect(mailboxesWithoutAutoReplies(accounts).map(({ name }) => name)).toEqual(['m0'])
})
