// A chat from another origin, the console and the history in Firefox and WebKit. Run it with `make engines-test`.
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import type { InboxPage } from '../../api/types.ts'
import { TestAgent } from '../agent.ts'
import { Cluster, PASSWORD, until } from '../cluster.ts'
import { ConsoleHarness } from '../desk.ts'
import { TestProxy } from '../proxy.ts'
import { startFirefox, startWebKit } from './engines.ts'

const WITHIN_MS = 30_000
const [QUESTION, FIRST_REPLY, SECOND_REPLY] = ['Where is my tent?', 'Let me check.', 'It left today.']
const PAGE = 'document'
const LAUNCHER = `[...document.querySelectorAll('div')].find(each => each.shadowRoot)?.shadowRoot`

let cluster: Cluster
let proxy: TestProxy
let shop: TestProxy

beforeEach(async () => {
  cluster = await Cluster.start(1)
  proxy = await TestProxy.start('/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  shop = await TestProxy.start()
  const script = `<script async src="${proxy.origin}/widget.js" data-site="demo"></script>`
  shop.pages['/'] = { body: `<!doctype html><html lang="en"><title>Tents</title><p>Tents</p>${script}` }
})

afterEach(async () => {
  shop?.stop()
  proxy?.stop()
  await cluster?.stop()
})

test.each([
  ['Firefox', startFirefox],
  ['WebKit', startWebKit],
])('a visitor and an agent chat in %s', async (_, start) => {
  const token = await cluster.agent('fern', 'owner')
  const desk = new ConsoleHarness(proxy, token)
  const engine = await start()
  onTestFinished(async () => void (await engine.stop()))

  /** Waits for a visible element with this text. A search that fails while a frame loads is repeated. */
  const find = async (root: string, selector: string, text = '') => {
    const isMatch = `each => each.getClientRects().length && each.textContent.includes(${JSON.stringify(text)})`
    const expression = `[...(${root}?.querySelectorAll(${JSON.stringify(selector)}) ?? [])].find(${isMatch}) ?? null`
    let cause: unknown
    const attempt = () =>
      engine.find(expression).catch(error => {
        cause = error
        return null
      })
    return until(`${selector} "${text}" is shown`, WITHIN_MS, attempt).catch(error => {
      throw new Error(String(error), { cause })
    })
  }
  // WebKit sends keys to a frame only after a click in it.
  const type = async (selector: string, text: string) => {
    const field = await find(PAGE, selector)
    await field.click()
    await field.type(text)
    return field
  }

  await engine.open(shop.origin)
  await (await find(LAUNCHER, 'button[aria-expanded=false]')).click()
  await (await find(LAUNCHER, 'iframe')).enterFrame()
  await (await find(PAGE, 'button', 'Send us a message')).click()
  await (await type('textarea', QUESTION)).pressEnter()
  const { session, text } = await until('the question has arrived', WITHIN_MS, async () => {
    return (await desk.api<InboxPage>('GET', 'inbox?state=open,waiting')).lines[0]
  })
  expect(text).toBe(QUESTION)
  const agent = new TestAgent([`${proxy.origin}/`], token)
  onTestFinished(() => agent.stop())
  await until('the agent has the question', WITHIN_MS, () => agent.received.find(event => event.text === QUESTION))
  await desk.api('POST', `conversations/${session}/events`, { text: FIRST_REPLY })
  await find(PAGE, '[role=log]', FIRST_REPLY)

  await engine.open(`${proxy.origin}/console/?lang=en`)
  await type('[autocomplete=organization]', 'demo')
  await type('[autocomplete=username]', 'fern')
  await (await type('[type=password]', PASSWORD)).pressEnter()
  await (await find(PAGE, `[id="row-${session}"]`)).click()
  await find(PAGE, '.message', QUESTION)
  await (await type('.composer textarea[aria-label^="Reply to"]', SECOND_REPLY)).pressEnter()
  await until('the reply is stored', WITHIN_MS, async () =>
    JSON.stringify(await desk.api('GET', `conversations/${session}/events`)).includes(SECOND_REPLY),
  )

  // The panel opens by itself, because it was open when the visitor left.
  await engine.open(shop.origin)
  await find(LAUNCHER, 'button[aria-expanded=true]')
  await (await find(LAUNCHER, 'iframe')).enterFrame()
  for (const each of [QUESTION, FIRST_REPLY, SECOND_REPLY]) await find(PAGE, '[role=log]', each)
})
