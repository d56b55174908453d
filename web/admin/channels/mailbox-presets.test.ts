import { expect, it } from 'vitest'
import { savedAccount } from '../testing/fake-channels.ts'
import { needsSignIn, PROVIDERS, providerOf, withMethod, withProvider } from './mailbox-presets.ts'
import { changesServer, newDraft } from './platforms.ts'

it('recognizes each preset in the fields that it fills in', () => {
  for (const provider of PROVIDERS) expect(providerOf(withProvider({}, provider))).toBe(provider)
  expect(providerOf({ ...withProvider({}, 'qq'), smtp_server: 'mx.example' })).toBe('other')
})

it('deletes the password when a mailbox changes to OAuth', () => {
  const fields = withProvider({ address: 'help@shop.example' }, 'gmail')
  const draft = { ...newDraft('email'), fields: withMethod(fields, 'google') }
  expect(draft.fields).toMatchObject({ address: 'help@shop.example', oauth: 'google', password: '' })
  const saved = savedAccount('support', { platform: 'email', fields: fields as Record<string, string> })
  expect(changesServer(draft, saved)).toBe(true)
})

it('warns about an OAuth mailbox that is on and has no token', () => {
  const account = savedAccount('support', { platform: 'email', on: true, authorize_url: 'https://login.example' })
  expect(needsSignIn(account)).toBe(true)
  for (const change of [{ secrets: ['refresh_token'] }, { on: false }, { authorize_url: null }])
    expect(needsSignIn({ ...account, ...change })).toBe(false)
})
