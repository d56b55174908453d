// Drives Debian's Firefox through puppeteer-core, and WebKitGTK through WebDriver. Playwright needs its own builds of them.
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { machine } from 'node:os'
import { until } from '../cluster.ts'
import { freePort } from '../ports.ts'

const WITHIN_MS = 30_000
const ELEMENT_KEY = 'element-6066-11e4-a52e-4f735466cecf'
const ENTER_KEY = '\uE007'

export interface Control {
  click(): Promise<unknown>
  type(text: string): Promise<unknown>
  pressEnter(): Promise<unknown>
  /** Makes later searches look inside this iframe, until the next `open`. */
  enterFrame(): Promise<unknown>
}

export interface Engine {
  open(url: string): Promise<unknown>
  /** Returns the element to which a JavaScript expression evaluates. */
  find(expression: string): Promise<Control | null>
  stop(): Promise<unknown>
}

export async function startFirefox(): Promise<Engine> {
  const puppeteer = createRequire(import.meta.url)(process.env.EVERDESK_TEST_PUPPETEER ?? 'puppeteer-core')
  const browser = await puppeteer.launch({
    browser: 'firefox',
    executablePath: '/usr/bin/firefox-esr',
    defaultViewport: { width: 1366, height: 768 },
  })
  const page = await browser.newPage()
  let frame = page.mainFrame()
  return {
    async open(url) {
      await page.goto(url)
      frame = page.mainFrame()
    },
    async find(expression) {
      const element = (await frame.evaluateHandle(expression)).asElement()
      if (!element) return null
      return {
        click: () => element.click(),
        type: text => element.type(text),
        pressEnter: () => element.press('Enter'),
        async enterFrame() {
          frame = await until('the frame has loaded', WITHIN_MS, () => element.contentFrame())
        },
      }
    },
    stop: () => browser.close(),
  }
}

/** Needs a display, such as that of `xvfb-run`. */
export async function startWebKit(): Promise<Engine> {
  const port = await freePort()
  const driver = spawn('WebKitWebDriver', [`--port=${port}`, '--host=127.0.0.1'], { stdio: 'inherit' })
  const call = async (method: string, path: string, body?: object) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      method,
      body: body ? JSON.stringify(body) : null,
    })
    const { value } = await response.json()
    if (!response.ok) throw new Error(`${method} ${path}: ${JSON.stringify(value)}`)
    return value
  }
  const { sessionId } = await until('the driver listens', WITHIN_MS, () => call('GET', '/status').catch(() => null))
    .then(() => {
      const binary = `/usr/lib/${machine()}-linux-gnu/webkit2gtk-4.1/MiniBrowser`
      const options = { binary: existsSync(binary) ? binary : binary.replace('4.1', '4.0'), args: ['--automation'] }
      return call('POST', '/session', { capabilities: { alwaysMatch: { 'webkitgtk:browserOptions': options } } })
    })
    .catch(error => {
      driver.kill()
      throw error
    })
  const post = (path: string, body = {}) => call('POST', `/session/${sessionId}${path}`, body)
  return {
    open: url => post('/url', { url }),
    async find(expression) {
      const element = await post('/execute/sync', { script: `return ${expression}`, args: [] })
      if (!element) return null
      const path = `/element/${element[ELEMENT_KEY]}`
      return {
        click: () => post(`${path}/click`),
        type: text => post(`${path}/value`, { text }),
        pressEnter: () => post(`${path}/value`, { text: ENTER_KEY }),
        enterFrame: () => post('/frame', { id: element }),
      }
    },
    stop: () => call('DELETE', `/session/${sessionId}`).finally(() => driver.kill()),
  }
}
