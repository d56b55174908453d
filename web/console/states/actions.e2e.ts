import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Screens } from '../../e2e/screens.ts'

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('console/states.html')
})
afterAll(() => screens?.stop())

async function show(state: string): Promise<Page> {
  const { page } = await screens.window({ viewport: { width: 1440, height: 900 } })
  await screens.show(page, { state })
  return page
}
const heading = (page: Page) => page.locator('main h2').first()
const messageTexts = (page: Page) => page.locator('.message .message-bubble .text').allTextContents()
const field = (page: Page) => page.locator('.composer textarea')
const focusedField = (page: Page) => page.locator('.composer textarea:focus')

it('an agent accepts, replies, adds a note, resolves and undoes by keyboard', async () => {
  const page = await show('mine')
  const press = (keys: string) => page.keyboard.press(keys)
  await press('a')
  await page.getByRole('main', { name: 'Conversation with 青团' }).waitFor()
  await focusedField(page).waitFor()
  await page.keyboard.type('Of course')
  await press('Enter')
  await page.getByRole('log').getByText('Of course').waitFor()
  await press('Escape')
  await press('n')
  await page.keyboard.type('The zip again')
  await press('Enter')
  await page.locator('.note').getByText('The zip again').waitFor()
  await press('Escape')
  await press('e')
  await page.getByRole('button', { name: 'Undo' }).waitFor()
  await press('z')
  await page.getByRole('main', { name: 'Conversation with 青团' }).waitFor()
})

it.each([
  ['mine', 'Accept'],
  ['queued', 'Assign to me'],
])('in the state %s, a reply can be typed right after a click on %s', async (state, name) => {
  const page = await show(state)
  await expect.poll(() => focusedField(page).count()).toBe(0)
  await page.getByRole('button', { name }).click()
  await focusedField(page).waitFor()
  await page.keyboard.type('thanks for waiting')
  await page.keyboard.press('Enter')
  await expect.poll(() => messageTexts(page)).toContain('thanks for waiting')
})

it('J and K move through the list, except in a text field', async () => {
  const page = await show('mine')
  await page.keyboard.press('j')
  await expect.poll(() => heading(page).textContent()).toBe('Visitor 4F1C')
  await page.keyboard.press('ArrowDown')
  await expect.poll(() => heading(page).textContent()).toBe('阿柚')
  await page.keyboard.press('k')
  await expect.poll(() => heading(page).textContent()).toBe('Visitor 4F1C')
  await page.keyboard.press('r')
  await field(page).waitFor()
  await page.keyboard.type('jk')
  expect(await heading(page).textContent()).toBe('Visitor 4F1C')
})

it('Escape leaves the composer, even if the list is empty', async () => {
  const page = await show('queued')
  await page.keyboard.press('g')
  await page.keyboard.press('s')
  await page.getByText('No snoozed conversations').waitFor()
  await field(page).focus()
  await page.keyboard.press('Escape')
  await page.keyboard.press('g')
  await page.keyboard.press('m')
  await page.getByRole('heading', { name: 'Your inbox' }).waitFor()
  await expect.poll(() => field(page).inputValue()).toBe('')
})

it('reply and note drafts stay with their conversation', async () => {
  const page = await show('note')
  await field(page).fill('for the team')
  await page.getByRole('button', { name: 'Reply' }).click()
  await field(page).fill('for the visitor')
  await page.keyboard.press('Escape')
  await page.keyboard.press('j')
  await expect.poll(() => field(page).inputValue()).toBe('')
  await page.keyboard.press('k')
  await expect.poll(() => field(page).inputValue()).toBe('for the visitor')
  await page.getByRole('button', { name: 'Note', exact: true }).click()
  await expect.poll(() => field(page).inputValue()).toBe('for the team')
})

it('a draft note stays a note when its author is assigned', async () => {
  const page = await show('queued')
  await field(page).fill('angry, be car')
  await page.evaluate(() => {
    const { site } = window as unknown as { site: import('../testing/fake-site.ts').FakeSite }
    site.assign('wait0')
  })
  await page.getByRole('button', { name: 'Resolve', exact: true }).waitFor()
  await page.keyboard.type('eful')
  await page.keyboard.press('Enter')
  await page.locator('.note').getByText('angry, be careful').waitFor()
  expect(await messageTexts(page)).toEqual(['Is anybody there?'])
})

it('an untouched note field becomes the reply when the chat is assigned', async () => {
  const page = await show('queued')
  await page.getByRole('button', { name: 'Note', exact: true, pressed: true }).waitFor()
  await page.evaluate(() => {
    const { site } = window as unknown as { site: import('../testing/fake-site.ts').FakeSite }
    ;(document.activeElement as HTMLElement).blur()
    site.assign('wait0')
  })
  await page.getByRole('button', { name: 'Reply', exact: true, pressed: true }).waitFor()
  await field(page).fill('Yes, I am here')
  await page.keyboard.press('Enter')
  await expect.poll(() => messageTexts(page)).toEqual(['Is anybody there?', 'Yes, I am here'])
})

it('Enter does not send while an input method is composing', async () => {
  const page = await show('attributes')
  const keys = await page.context().newCDPSession(page)
  await field(page).focus()
  await keys.send('Input.imeSetComposition', { text: 'nihao', selectionStart: 5, selectionEnd: 5 })
  const before = (await messageTexts(page)).length
  const enter = { key: 'Enter', code: 'Enter', windowsVirtualKeyCode: 229 }
  await keys.send('Input.dispatchKeyEvent', { type: 'rawKeyDown', ...enter })
  expect((await messageTexts(page)).length).toBe(before)
  await keys.send('Input.insertText', { text: '你好' })
  await page.keyboard.press('Enter')
  await expect.poll(async () => (await messageTexts(page)).at(-1)).toBe('你好')
})

it('a canned reply is found by prefix and inserted at the caret', async () => {
  const page = await show('conversation')
  await page.locator('#suggestion-2').waitFor()
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('ArrowDown')
  await expect.poll(() => field(page).getAttribute('aria-activedescendant')).toBe('suggestion-2')
  await page.keyboard.press('Enter')
  await expect.poll(() => field(page).inputValue()).toBe('We pay for sending it back: here is your label.')
})

it('the last message is edited from an empty reply', async () => {
  const page = await show('attributes')
  await field(page).focus()
  await page.keyboard.press('ArrowUp')
  await expect.poll(() => field(page).inputValue()).toContain('Oh no, sorry about that!')
  await field(page).fill('Yes, you can')
  await page.keyboard.press('Enter')
  await page.getByRole('log').getByText('Yes, you can').waitFor()
  await expect.poll(() => field(page).inputValue()).toBe('')
})

it('Escape closes a dialog that the palette opened', async () => {
  const page = await show('attributes')
  await field(page).focus()
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox', { name: 'Search or run a command' }).fill('trans')
  await page.getByRole('option', { name: 'Transfer' }).waitFor()
  await page.keyboard.press('Enter')
  await page.getByRole('dialog', { name: 'Transfer to…' }).waitFor()
  await page.keyboard.press('Escape')
  await expect.poll(() => page.getByRole('dialog').count()).toBe(0)
})

it('a filter is applied, saved as a view and deleted by keyboard', async () => {
  const page = await show('filter')
  const rows = page.locator('.options .row b')
  await page.keyboard.press('f')
  await page.getByRole('combobox', { name: 'Filter' }).fill('advice')
  await page.keyboard.press('Enter')
  await page.keyboard.press('Escape')
  await expect.poll(() => rows.allTextContents()).toEqual(['Oleandra-Maximiliana van der Moos'])
  await page.getByRole('button', { name: 'Save view' }).press('Enter')
  await page.keyboard.type('My advice: open')
  await page.keyboard.press('Enter')
  await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'My advice: open 1' }).waitFor()
  await page.getByRole('button', { name: 'Delete view' }).press('Enter')
  await page.getByRole('button', { name: 'Save view' }).waitFor()
  await expect.poll(() => rows.count()).toBe(1)
})

it('a row that leaves the list keeps its place while the mouse is over it', async () => {
  const page = await show('waiting')
  const rows = page.locator('.options .row')
  await rows.nth(3).hover()
  await page.evaluate(() => {
    const { site } = window as unknown as { site: import('../testing/fake-site.ts').FakeSite }
    site.assign('wait1', 'a2')
  })
  await expect.poll(() => page.locator('.row.removed').count()).toBe(1)
  expect(await rows.nth(3).getAttribute('id')).toBe('row-wait3')
  await page.mouse.move(800, 400)
  await expect.poll(() => rows.nth(3).getAttribute('id')).toBe('row-wait4')
})

it('chosen, dropped and pasted files are sent with the reply', async () => {
  const page = await show('attributes')
  await page.route('**/attachments?name=*', route => {
    const name = new URL(route.request().url()).searchParams.get('name') ?? ''
    return route.fulfill({ json: { id: name, name, type: 'text/plain', bytes: 1, url: `/v1/files/${name}` } })
  })
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    page.getByRole('button', { name: 'Attach a file' }).click(),
  ])
  await chooser.setFiles({ name: 'one.txt', mimeType: 'text/plain', buffer: Buffer.from('1') })
  await focusedField(page).waitFor()
  await page.evaluate(() => {
    const transferOf = (name: string) => {
      const data = new DataTransfer()
      data.items.add(new File(['1'], name))
      return data
    }
    const [conversation, text] = [document.querySelector('main'), document.querySelector('textarea')]
    const options = { bubbles: true, cancelable: true }
    for (const kind of ['dragenter', 'dragover', 'drop'])
      conversation?.dispatchEvent(new DragEvent(kind, { dataTransfer: transferOf('two.txt'), ...options }))
    text?.dispatchEvent(new ClipboardEvent('paste', { clipboardData: transferOf('three.txt'), ...options }))
  })
  await expect
    .poll(() => page.locator('.uploads li .truncate').allTextContents())
    .toEqual(['one.txt', 'two.txt', 'three.txt'])
  await page.getByRole('button', { name: 'Remove two.txt' }).click()
  await field(page).press('Enter')
  await expect.poll(() => page.locator('.message .document b').allTextContents()).toEqual(['one.txt', 'three.txt'])
})

/** Measures the long tasks during scrolling, and the median time from a click to the open conversation. */
const measure = (page: Page) =>
  page.evaluate(async () => {
    const frame = () => new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)))
    const long: number[] = []
    const observer = new PerformanceObserver(list => long.push(...list.getEntries().map(({ duration }) => duration)))
    observer.observe({ type: 'longtask' })
    const rows = document.querySelector('.rows') as HTMLElement
    for (let step = 0; step < 60; step++) {
      rows.scrollTop += 700
      await frame()
    }
    observer.disconnect()
    const opened: number[] = []
    for (let turn = 0; turn < 9; turn++) {
      const row = document.querySelectorAll<HTMLElement>('.options .row')[8 + (turn % 3)]
      const startedAt = performance.now()
      row?.click()
      await frame()
      opened.push(performance.now() - startedAt)
      await new Promise(resolve => setTimeout(resolve, 100))
    }
    return { long, opened: opened.sort((a, b) => a - b)[4] ?? 0 }
  })

it('a list of 10,000 conversations renders only the visible rows', async () => {
  const page = await show('long-list')
  const rows = page.locator('.options .row')
  await page.locator('.rows').evaluate(list => list.scrollBy(0, 40_000))
  await expect.poll(() => rows.count()).toBeLessThan(60)
  await rows.nth(8).click()
  await expect.poll(() => rows.and(page.locator('[aria-selected=true]')).count()).toBe(1)
})

// Timings are unreliable under load, so this runs only with MEASURE=1.
it.runIf(process.env.MEASURE)('measures a list of 10,000 conversations', async () => {
  const page = await show('long-list')
  for (let turn = 0; turn < 4; turn++) {
    const { opened, long } = await measure(page)
    console.log(`opened after ${opened.toFixed()} ms; tasks above 50 ms while scrolling: ${long.length}`)
  }
})

it('an agent takes over from a bot and replies at once', async () => {
  const page = await show('bot')
  await page.getByText('The bot Pinemoss assistant is answering.').waitFor()
  expect(await page.locator('.note').count()).toBe(0)
  await page.getByRole('button', { name: 'Take over' }).click()
  await page.getByRole('textbox', { name: 'Reply to Ivy Larch…' }).and(focusedField(page)).waitFor()
  await page.keyboard.type('Fern here')
  await page.keyboard.press('Enter')
  await expect.poll(() => messageTexts(page)).toContain('Fern here')
  await page.getByText('No conversations are with a bot').waitFor()
})
