import { expect, it } from 'vitest'
import { delayChoices, delayText, type MailSettings, optionalEmails } from './settings.ts'

it('saving one optional email does not turn on the other', () => {
  const settings = { on: true, missed_after_s: 300, forms_to: 'night@shop.example' }
  expect(optionalEmails(settings as MailSettings)).toEqual(settings)
  const off = optionalEmails({ ...settings, on: false } as MailSettings)
  expect(off).toEqual({ on: true, missed_after_s: 0, forms_to: '' })
})

it('a delay from the API is offered unchanged', () => {
  expect(delayChoices(90).slice(0, 3)).toEqual([60, 90, 120])
  expect(delayChoices(600).filter(delay => delay === 600)).toHaveLength(1)
  expect([90, 5400, 7200].map(delayText)).toEqual([
    { key: 'mail.after_seconds', n: 90 },
    { key: 'mail.after_minutes', n: 90 },
    { key: 'mail.after_hours', n: 2 },
  ])
})
