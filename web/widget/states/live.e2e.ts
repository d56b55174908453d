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

/** What happens in the visitor's session beside the visitor. */
const happens = (page: Page, event: Partial<SessionEvent> & { kind: string }) =>
  page.evaluate(event => {
    const [session] = window.cluster.sessions.values()
    if (session) window.cluster.append(session, event)
  }, event)
/** What nodes tell without keeping it. */
const tells = (page: Page, told: (session: string) => ServerFrame) =>
  page.evaluate(
    frame => {
      const [session] = window.cluster.sessions.keys()
      const own = JSON.parse(frame.replace(/SESSION/g, session ?? ''))
      for (const socket of window.cluster.sockets) socket.push(own)
    },
    JSON.stringify(told('SESSION')),
  )

it('a visitor waits, talks over a broken network, rates and begins anew', async () => {
  const { page, faults } = await screens.window()
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor({ timeout: 15_000 })
  const writes = async (text: string) => {
    await page.getByRole('textbox', { name: 'Write a message…' }).fill(text)
    await page.keyboard.press('Enter')
  }
  await screens.show(page, { live: '1' })

  await page.getByRole('button', { name: 'Send us a message' }).click()
  await writes('Hello there')
  await sees(/^Delivered/)
  await sees('One moment')
  await tells(page, session => ({ place: { session, position: 2, wait_ms: 90_000 } }))
  await sees("You're number 2 in line")

  await happens(page, { kind: 'assigned', agent: 'a1' })
  await sees('Our team joined the conversation')
  await tells(page, session => ({ typing: { session, from: agent, on: true } }))
  await sees('Our team is typing')
  await happens(page, { kind: 'message', from: agent, text: 'Good day' })
  await sees('Good day')
  await tells(page, session => ({ cursor: { session, from: agent, received: 3, read: 3 } }))
  await sees(/^Read/)

  await page.evaluate(() => {
    window.cluster.isReachable = false
    for (const socket of window.cluster.sockets) socket.break(true)
  })
  await writes('Are you there?')
  await sees('Reconnecting… You can keep typing.')
  await sees('Not sent yet')
  await page.context().setOffline(true)
  await sees("Will send when you're back online")
  await page.context().setOffline(false)
  await sees('Not sent yet')
  await page.evaluate(() => {
    window.cluster.isReachable = true
  })
  await sees('Back online')
  await sees(/^Delivered/)
  expect(await page.getByText('Are you there?').count()).toBe(1)

  await happens(page, { kind: 'closed', by: agent })
  await page.getByRole('radio', { name: 'Great' }).check()
  await page.getByRole('button', { name: 'Send' }).click()
  await sees('Thanks for your feedback')
  await page.getByRole('button', { name: 'New conversation' }).click()
  await writes('Another one')
  await sees(/^Delivered/)
  expect(await page.getByText('Hello there').count()).toBe(0)

  await page.getByRole('button', { name: 'Back' }).click()
  await page.getByRole('button', { name: 'Previous conversations' }).click()
  await page.getByRole('button', { name: /Are you there/ }).click()
  await sees('Hello there')
  expect(faults).toEqual([])
})
