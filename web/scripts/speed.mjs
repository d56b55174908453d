// Measures how long the chat takes to open, and how long it blocks the host page.
// Usage: `node scripts/speed.mjs http://127.0.0.1:8080 [FILTER]`. FILTER selects scenarios, such as `opened at once`.
// The "slowed" scenarios throttle the CPU by a factor of four, to match a low-end phone.
import { createServer } from 'node:http'
import { chromium } from 'playwright-core'

const RUNS = 8
const FLAGS = ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking']

const node = new URL(process.argv[2] ?? 'http://127.0.0.1:8080')
const content = '<h1>Tents</h1>'.concat('<p>A tent for two, of light cloth, with two doors.</p>'.repeat(200))
const snippet = `<script async src="${new URL('widget.js', node)}" data-site="demo"></script>`
const host = createServer((request, response) => {
  const body = `<!doctype html><title>Shop</title>${content}${request.url === '/chat' ? snippet : ''}`
  response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8' }).end(body)
})
await new Promise(done => host.listen(0, '127.0.0.1', done))
const origin = `http://127.0.0.1:${host.address().port}`

/** Runs in both the page and the panel, which share a time origin. The chat is opened after `openAfter_ms`. */
function watch(openAfter_ms) {
  const now = () => performance.timeOrigin + performance.now()
  const timings = { task: 0 }
  Object.assign(window, { timings })
  new PerformanceObserver(list => {
    for (const { duration } of list.getEntries()) timings.task = Math.max(timings.task, duration)
  }).observe({ type: 'longtask', buffered: true })
  const isPage = window === top
  const poll = () => {
    const bubble = document.documentElement?.lastElementChild?.shadowRoot?.querySelector('button')
    if (!(isPage ? bubble : document.querySelector('main button:enabled'))) requestAnimationFrame(poll)
    else if (!isPage) timings.usable = now()
    else if (openAfter_ms !== null) {
      setTimeout(() => {
        timings.clicked = now()
        bubble.click()
      }, openAfter_ms)
    }
  }
  poll()
}

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
  args: process.getuid?.() === 0 ? [...FLAGS, '--no-sandbox'] : FLAGS,
})

/** Opens the page with an empty cache. It avoids Playwright's locators, whose scripts take longer than the chat. */
async function run(path, openAfter_ms, slowdown) {
  const context = await browser.newContext()
  const page = await context.newPage()
  // A new window spends about a second loading Chromium's internal pages.
  await page.waitForTimeout(2000)
  await page.addInitScript(watch, openAfter_ms)
  const devtools = await context.newCDPSession(page)
  await devtools.send('Emulation.setCPUThrottlingRate', { rate: slowdown })
  await page.goto(origin + path)
  await page.waitForTimeout(4000 + (openAfter_ms ?? 0))
  const frames = await Promise.all(page.frames().map(frame => frame.evaluate(() => window.timings)))
  const [outer, panel] = frames
  await context.close()
  // The result is 0 if the panel was ready before the click.
  const opened = outer.clicked ? Math.max(0, panel.usable - outer.clicked) : null
  return { opened, longest: Math.max(...frames.map(({ task }) => task)) }
}

const median = numbers => numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)]
const summarize = numbers => `${median(numbers).toFixed()} ms, at worst ${Math.max(...numbers).toFixed()}`
const scenarios = [
  ['the page alone', '/', null, 1],
  ['with the chat', '/chat', null, 1],
  ['opened after 3 s', '/chat', 3000, 1],
  ['the page alone, slowed', '/', null, 4],
  ['with the chat, slowed', '/chat', null, 4],
  ['opened at once, slowed', '/chat', 0, 4],
  ['opened after 3 s, slowed', '/chat', 3000, 4],
]
for (const [scenario, path, openAfter_ms, slowdown] of scenarios.filter(([scenario]) =>
  scenario.includes(process.argv[3] ?? ''),
)) {
  const runs = []
  for (let i = 0; i < RUNS; i++) runs.push(await run(path, openAfter_ms, slowdown))
  console.log(`${scenario}: longest task ${summarize(runs.map(({ longest }) => longest))} (0: none of 50 or more)`)
  if (openAfter_ms !== null)
    console.log(`${scenario}: usable ${summarize(runs.map(({ opened }) => opened))} after the click`)
}
await browser.close()
host.close()
