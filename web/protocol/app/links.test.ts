// Which clicks reach the app as links.
import { expect, it, vi } from 'vitest'
import { relayLink } from './links.ts'

function click(href: string | undefined) {
  const emit = vi.fn()
  const target = Object.assign(new EventTarget(), { closest: () => (href ? { href } : null) })
  const event = new Event('click', { cancelable: true })
  target.addEventListener('click', () => relayLink(event, emit))
  target.dispatchEvent(event)
  return { sent: emit.mock.calls, isPrevented: event.defaultPrevented }
}

it('sends a link to the app instead of opening it', () => {
  const url = 'https://chat.example/v1/attachments/1?signature=a'
  expect(click(url)).toEqual({ sent: [['link', { url }]], isPrevented: true })
})

it('leaves other clicks to the page', () => {
  expect(click(undefined)).toEqual({ sent: [], isPrevented: false })
  expect(click('blob:https://chat.example/1')).toEqual({ sent: [], isPrevented: false })
})
