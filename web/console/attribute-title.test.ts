import { expect, it } from 'vitest'
import type { ConsoleTranslator } from '../ui/console-words.ts'
import { attributeTitle } from './attribute-title.ts'

it('further addresses and numbers have a numbered title', () => {
  const t = ((key: string) => key) as unknown as ConsoleTranslator
  const titles = ['email', 'email_2', 'phone_3', 'plan_2'].map(name => attributeTitle(name, [], t))
  expect(titles).toEqual(['form.email', 'form.email 2', 'form.phone 3', 'plan_2'])
})
