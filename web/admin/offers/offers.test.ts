import { expect, it } from 'vitest'
import type { Account } from '../channels/platforms.ts'
import { savedAccount } from '../testing/fake-channels.ts'
import { type MailSettings, offersFor } from './offers.ts'

const mailbox = (name: string, fields: Account['fields'], on = true) =>
  savedAccount(name, { platform: 'email', on, fields })
const accounts = [
  mailbox('old', { smtp_server: 'smtp.shop.example' }),
  mailbox('decided', { quoting: 'off', acknowledgment: 'on' }),
  mailbox('paused', { smtp_server: 'smtp.shop.example' }, false),
  savedAccount('wechat', {}),
]

const offered = (ownership: boolean | null, all: readonly Account[], mail: Partial<MailSettings> = {}) =>
  offersFor(ownership, all, { can_send: false, mailbox: '', missed_after_s: 600, ...mail } as MailSettings).map(
    ({ setting, mailboxes }) => [setting, ...mailboxes.map(({ name }) => name)].join(' '),
  )

it('offers each setting for the active mailboxes that never chose it', () => {
  expect(offered(false, accounts)).toEqual(['ownership', 'quoting old', 'acknowledgment old', 'missed_replies old'])
})

it('offers nothing without a channel account, or before the upgrade is finalized', () => {
  expect([offered(false, []), offered(null, accounts)]).toEqual([[], []])
})

it.each([{ can_send: true }, { mailbox: 'old' }, { missed_after_s: 0 }])('offers no sender to a site with %o', mail => {
  expect(offered(true, accounts, mail)).toEqual(['quoting old', 'acknowledgment old'])
})
