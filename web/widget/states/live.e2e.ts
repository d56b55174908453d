import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Screens } from '../../e2e/screens.ts'
import type { ServerFrame, SessionEvent } from '../../protocol/frames.ts'

const agent = { kind: 'agent', id: 'a1' } as const

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start()
})
afterAll(() => screens?.stop())

/** Appends an event from an agent or the server to the visitor's session. */
const appendEvent = (page: Page, event: Partial<SessionEvent> & { kind: string }) =>
  page.evaluate(event => {
    const [session] = window.cluster.sessions.values()
    if (session) window.cluster.append(session, event)
  }, event)
/** Pushes a frame that nodes do not store, such as a typing indicator. */
const pushFrame = (page: Page, frameFor: (session: string) => ServerFrame) =>
  page.evaluate(
    frame => {
      const [session] = window.cluster.sessions.keys()
      const own = JSON.parse(frame.replace(/SESSION/g, session ?? ''))
      for (const socket of window.cluster.sockets) socket.push(own)
    },
    JSON.stringify(frameFor('SESSION')),
  )

it('a visitor queues, chats through an outage, rates and starts again', async () => {
  const { page, faults } = await screens.window()
  const waitForText = (text: string | RegExp) => page.getByText(text).first().waitFor({ timeout: 15_000 })
  const send = async (text: string) => {
    await page.getByRole('textbox', { name: 'Write a message…' }).fill(text)
    await page.keyboard.press('Enter')
  }
  await screens.show(page, { live: '1' })

  await page.getByRole('button', { name: 'Send us a message' }).click()
  await send('Hello there')
  await waitForText(/^Delivered/)
  await waitForText('One moment')
  await pushFrame(page, session => ({ place: { session, position: 2, wait_ms: 90_000 } }))
  await waitForText("You're number 2 in line")

  await appendEvent(page, { kind: 'assigned', agent: 'a1' })
  await waitForText('Our team joined the conversation')
  await pushFrame(page, session => ({ typing: { session, from: agent, on: true } }))
  await waitForText('Our team is typing')
  await appendEvent(page, { kind: 'message', from: agent, text: 'Good day' })
  await waitForText('Good day')
  await pushFrame(page, session => ({ cursor: { session, from: agent, received: 3, read: 3 } }))
  await waitForText(/^Read/)

  await page.evaluate(() => {
    window.cluster.isReachable = false
    for (const socket of window.cluster.sockets) socket.break(true)
  })
  await send('Are you there?')
  await waitForText('Reconnecting… You can keep typing.')
  await waitForText('Not sent yet')
  await page.context().setOffline(true)
  await waitForText("Will send when you're back online")
  await page.context().setOffline(false)
  await waitForText('Not sent yet')
  await page.evaluate(() => {
    window.cluster.isReachable = true
  })
  await waitForText('Back online')
  await waitForText(/^Delivered/)
  expect(await page.getByText('Are you there?').count()).toBe(1)

  await appendEvent(page, { kind: 'closed', by: agent })
  await page.getByRole('radio', { name: 'Great' }).check()
  await page.getByRole('button', { name: 'Send' }).click()
  await waitForText('Thanks for your feedback')
  await page.getByRole('button', { name: 'New conversation' }).click()
  await send('Another one')
  await waitForText(/^Delivered/)
  expect(await page.getByText('Hello there').count()).toBe(0)

  await page.getByRole('button', { name: 'Back' }).click()
  await page.getByRole('button', { name: 'Previous conversations' }).click()
  await page.getByRole('button', { name: /Are you there/ }).click()
  await waitForText('Hello there')
  expect(faults).toEqual([])
})
