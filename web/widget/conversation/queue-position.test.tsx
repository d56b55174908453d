import { type ComponentChildren, toChildArray } from 'preact'
import { expect, it, vi } from 'vitest'
import { en } from '../../ui/words/en.ts'
import { createTranslator } from '../../ui/words.ts'
import { QueuePosition } from './queue-position.tsx'

vi.mock('../../ui/translator.ts', () => ({ useTranslator: () => createTranslator(en, 'en') }))

/** Renders components as functions, without a DOM. */
function textOf(children: ComponentChildren): string {
  const texts = toChildArray(children).map(child => {
    if (typeof child !== 'object') return child
    const { type, props } = child
    return textOf(typeof type === 'function' ? (type as (props: object) => ComponentChildren)(props) : props.children)
  })
  return texts.join('')
}

it.each([
  [false, false, "Thanks! We'll reply here.Email: kit@mail.example Change"],
  [true, false, "Thanks! We'll reply to kit@mail.example. ChangeOur first email will ask you to confirm this address."],
  [false, true, "Thanks! We'll reply here."],
])('confirms a saved address while away (emails: %s, locked: %s)', (emailsReplies, isEmailLocked, expected) => {
  const site = { isAvailable: false, emailsReplies }
  const props: object = {
    state: { site, queue: { position: 1, opens: null }, email: 'kit@mail.example', isEmailLocked },
  }
  expect(textOf(QueuePosition(props as Parameters<typeof QueuePosition>[0]))).toBe(`${en['away.now']}${expected}`)
})
