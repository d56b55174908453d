import { expect, it } from 'vitest'
import { forwardedSenders, parseContact } from './contacts.ts'

it('reads a typed address with or without a name', () => {
  expect(parseContact('"Oak, Finn" <Finn@Example.org>')).toEqual({ address: 'finn@example.org', name: 'Oak, Finn' })
  expect(parseContact(' finn＠example.org ')).toEqual({ address: 'finn@example.org', name: null })
  expect(parseContact('finn@')).toBeNull()
})

it('finds the senders of forwarded emails, but not their recipients', () => {
  const text =
    'FYI\n> From: Finn [mailto:finn@example.org]\nTo: bo@example.org\n发件人：阿柚 <you@example.org>\nFrom: me'
  expect(forwardedSenders(text).map(({ name }) => name)).toEqual(['Finn', '阿柚'])
})
