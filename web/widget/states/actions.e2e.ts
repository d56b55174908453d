import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Screens } from '../../e2e/screens.ts'
import { FILE_BYTES_MAX } from '../../protocol/uploads.ts'

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start()
})
afterAll(() => screens?.stop())

async function show(state: string, options = {}): Promise<Page> {
  const { page } = await screens.window(options)
  await screens.show(page, { state })
  return page
}
const field = (page: Page) => page.getByRole('textbox', { name: 'Write a message…' })
const messageTexts = (page: Page) => page.locator('.message .text').allTextContents()

it('Enter sends only after an input method has finished composing', async () => {
  const page = await show('new-conversation')
  const keys = await page.context().newCDPSession(page)
  await field(page).focus()
  await keys.send('Input.imeSetComposition', { text: 'nihao', selectionStart: 5, selectionEnd: 5 })
  // Browsers report key code 229 for an Enter that the input method handles.
  await keys.send('Input.dispatchKeyEvent', {
    type: 'rawKeyDown',
    key: 'Enter',
    code: 'Enter',
    windowsVirtualKeyCode: 229,
  })
  expect(await messageTexts(page)).toEqual([])
  await keys.send('Input.insertText', { text: '你好' })
  await expect.poll(() => field(page).inputValue()).toBe('你好')
  await page.keyboard.press('Shift+Enter')
  await page.keyboard.type('a')
  await page.keyboard.press('Enter')
  await expect.poll(() => messageTexts(page)).toEqual(['你好\na'])
  await expect.poll(() => field(page).inputValue()).toBe('')
})

it('a visitor sends a message from the home screen by keyboard', async () => {
  const page = await show('home-bare')
  // A screen takes the focus only after it has rendered, and earlier keys would go elsewhere.
  await page.getByRole('heading').and(page.locator(':focus')).waitFor()
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await field(page).and(page.locator(':focus')).waitFor()
  await page.keyboard.type('Hello')
  await page.keyboard.press('Enter')
  await expect.poll(() => messageTexts(page)).toEqual(['Hello'])
})

it('says that the page can be closed only after a message is delivered', async () => {
  const unsent = await show('unavailable')
  await unsent.getByText('Not sent yet').waitFor()
  await unsent.locator('.queue').waitFor()
  expect(await unsent.getByText('You can close this page').count()).toBe(0)
  const delivered = await show('waiting')
  await delivered.getByText('You can close this page').waitFor()
})

it('Escape closes the menu first, and then the panel', async () => {
  const page = await show('conversation')
  const more = page.getByRole('button', { name: 'More', exact: true })
  await more.press('Enter')
  await page.getByRole('menu').waitFor()
  for (const item of ['Add email address', 'Turn sound off']) {
    await page.keyboard.press('ArrowDown')
    await expect.poll(() => page.evaluate(() => document.activeElement?.textContent)).toBe(item)
  }
  await page.keyboard.press('Escape')
  await expect.poll(() => page.getByRole('menu').count()).toBe(0)
  await expect.poll(() => more.evaluate(button => button === document.activeElement)).toBe(true)
  await expect.poll(() => page.locator('.panel').getAttribute('data-view')).toBe('open')
  await page.keyboard.press('Escape')
  await expect.poll(() => page.locator('.panel').getAttribute('data-view')).toBe('closed')
})

it('editing a message restores the draft afterward', async () => {
  const page = await show('reactions')
  await page.locator('.me .message-menu button').first().press('Enter')
  await page.getByRole('menuitem', { name: 'Edit' }).press('Enter')
  await field(page).fill('The red one')
  await page.keyboard.press('Enter')
  await expect.poll(() => messageTexts(page)).toContain('The red one')
  await expect.poll(() => field(page).inputValue()).toBe('One more thing')
})

it('picking a choice by keyboard keeps the draft', async () => {
  const page = await show('choices')
  await field(page).fill('By the way')
  // The choices come just before the composer in the tab order.
  await page.keyboard.press('Shift+Tab')
  await page.keyboard.press('Shift+Tab')
  await page.keyboard.press('Enter')
  await expect.poll(async () => (await messageTexts(page)).at(-1)).toBe('Sand')
  await expect.poll(() => field(page).inputValue()).toBe('By the way')
  await expect.poll(() => field(page).evaluate(element => element === document.activeElement)).toBe(true)
})

it('only the newest choices can be picked, and only once', async () => {
  const page = await show('choices')
  const choices = page.getByRole('list', { name: 'Suggested replies' }).getByRole('button')
  const open = () => choices.and(page.locator(':enabled')).allTextContents()
  await expect.poll(() => open()).toEqual(['Moss', 'Sand', 'I would like to see all colours first'])
  await page.getByRole('button', { name: 'Moss' }).dblclick({ noWaitAfter: true })
  await expect.poll(async () => (await messageTexts(page)).filter(text => text === 'Moss')).toHaveLength(1)
  await expect.poll(() => open()).toEqual([])
  await expect
    .poll(() => choices.and(page.locator('[aria-pressed=true]')).allTextContents())
    .toEqual(['For two', 'Moss'])
})

it('a conversation is rated by keyboard', async () => {
  const page = await show('ended')
  await page.getByRole('radio', { name: 'Terrible' }).focus()
  await page.keyboard.press('ArrowRight')
  await page.keyboard.press('ArrowRight')
  await page.keyboard.press('ArrowRight')
  await expect.poll(() => page.getByRole('radio', { name: 'Good' }).isChecked()).toBe(true)
  await page.getByRole('button', { name: 'Send' }).press('Enter')
  await page.getByText('Thanks for your feedback').waitFor()
})

it('the form shows a validation error and focuses its field', async () => {
  const page = await show('pre-chat')
  await page.getByLabel('Name').fill('Wren')
  await page.getByLabel('Email').fill('wren@mail')
  await page.getByRole('button', { name: 'Start chat' }).click()
  await page.waitForFunction(() => document.activeElement?.id === 'field-email')
  await expect.poll(() => page.getByText('Enter a valid email address.').isVisible()).toBe(true)
  await page.getByLabel('Email').fill('wren@mail.example')
  await page.keyboard.press('Enter')
  await page.waitForSelector('.message')
  await expect.poll(() => messageTexts(page)).toEqual(['One pole of my tent arrived cracked. Can I get just the pole?'])
})

it('chosen, dropped and pasted files are sent with the text', async () => {
  const page = await show('new-conversation')
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    page.getByRole('button', { name: 'Attach a file' }).click(),
  ])
  await chooser.setFiles({ name: 'one.txt', mimeType: 'text/plain', buffer: Buffer.from('1') })
  await page.evaluate(() => {
    const transferOf = (name: string) => {
      const data = new DataTransfer()
      data.items.add(new File(['1'], name))
      return data
    }
    const [conversation, text] = [document.querySelector('.conversation'), document.querySelector('textarea')]
    for (const kind of ['dragenter', 'dragover', 'drop']) {
      conversation?.dispatchEvent(
        new DragEvent(kind, { dataTransfer: transferOf('two.txt'), bubbles: true, cancelable: true }),
      )
    }
    text?.dispatchEvent(
      new ClipboardEvent('paste', { clipboardData: transferOf('three.txt'), bubbles: true, cancelable: true }),
    )
  })
  await page.waitForFunction(() => document.querySelectorAll('.uploads li').length === 3)
  await page.getByRole('button', { name: 'Remove two.txt' }).click()
  await field(page).press('Enter')
  await expect.poll(() => page.locator('.message .document b').allTextContents()).toEqual(['one.txt', 'three.txt'])
  await expect.poll(() => page.locator('.uploads').count()).toBe(0)
})

it.each(['stays', 'goes back'])(
  'a message waits for its upload, beside a refused file, if the visitor %s',
  async does => {
    const { page } = await screens.window()
    let finishUpload = () => {}
    const canFinish = new Promise<void>(done => {
      finishUpload = done
    })
    await page.route('**/attachments?name=*', async route => {
      await canFinish
      await route.fulfill({ json: { id: 'f', name: 'one.txt', type: 'text/plain', bytes: 1, url: '/v1/files/f' } })
    })
    await screens.show(page, { live: '1' })
    await page.getByRole('button', { name: 'Send us a message' }).click()
    const [chooser] = await Promise.all([
      page.waitForEvent('filechooser'),
      page.getByRole('button', { name: 'Attach a file' }).click(),
    ])
    await chooser.setFiles([
      { name: 'empty.txt', mimeType: 'text/plain', buffer: Buffer.from('') },
      { name: 'one.txt', mimeType: 'text/plain', buffer: Buffer.from('1') },
    ])
    await page.getByText('empty.txt').waitFor()
    await field(page).fill('Here it is')
    await field(page).press('Enter')
    await page.locator('.composer').getByText('Sending').waitFor()
    if (does === 'goes back') await page.getByRole('button', { name: 'Back' }).click()
    finishUpload()
    if (does === 'goes back') await page.getByRole('button', { name: /Here it is/ }).click()
    await expect.poll(() => messageTexts(page)).toContain('Here it is')
  },
)

/** The globals that the test of large photos stores on the window. */
type PhotoWindow = Window & { photo: Blob; sent: File[] }

/**
 * Stores a JPEG of incompressible noise on the window. It is rotated, like a photo from a phone that is held upright.
 */
const takePhoto = (page: Page) =>
  page.evaluate(async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 5000, height: 3000 })
    const context = canvas.getContext('2d') as CanvasRenderingContext2D
    const pixels = context.createImageData(canvas.width, canvas.height)
    const words = new Uint32Array(pixels.data.buffer)
    for (let at = 0, word = 1; at < words.length; at++) {
      word = (Math.imul(word, 1664525) + 1013904223) >>> 0
      words[at] = (word >>> 8) | 0xff000000
    }
    context.putImageData(pixels, 0, 0)
    const jpeg = (await new Promise<Blob | null>(done => canvas.toBlob(done, 'image/jpeg', 0.9))) as Blob
    // The EXIF data has one entry: orientation 6, which means 90 degrees clockwise.
    const exif = 'ffe10022 457869660000 4d4d002a00000008 0001 0112000300000001 00060000 00000000'.replaceAll(' ', '')
    const bytes = Uint8Array.from(exif.match(/../g) ?? [], pair => Number.parseInt(pair, 16))
    const photo = new Blob([jpeg.slice(0, 2), bytes, jpeg.slice(2)])
    Object.assign(window, { photo })
    return new Promise<string>(done => {
      const reader = new FileReader()
      reader.onload = () => done(String(reader.result).replace(/^.*,/, ''))
      reader.readAsDataURL(photo)
    })
  })

it('a large photo is shrunk, whether chosen, dropped or pasted', async () => {
  const { page, faults } = await screens.window()
  await page.addInitScript(() => {
    const { send } = XMLHttpRequest.prototype
    const sent: unknown[] = []
    Object.assign(window, { sent })
    XMLHttpRequest.prototype.send = function (body) {
      sent.push(body)
      send.call(this, body)
    }
  })
  await page.route('**/attachments?name=*', route => {
    const name = new URL(route.request().url()).searchParams.get('name') ?? ''
    return route.fulfill({ json: { id: name, name, type: 'image/jpeg', bytes: 1, url: `/v1/files/${name}` } })
  })
  await screens.show(page, { live: '1' })
  await page.getByRole('button', { name: 'Send us a message' }).click()
  const buffer = Buffer.from(await takePhoto(page), 'base64')
  expect(buffer.length).toBeGreaterThan(FILE_BYTES_MAX)

  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    page.getByRole('button', { name: 'Attach a file' }).click(),
  ])
  await chooser.setFiles({ name: 'chosen.jpeg', mimeType: 'image/jpeg', buffer })
  await page.evaluate(() => {
    const transferOf = (name: string) => {
      const data = new DataTransfer()
      data.items.add(new File([(window as unknown as PhotoWindow).photo], name, { type: 'image/jpeg' }))
      return data
    }
    const options = { bubbles: true, cancelable: true }
    const [conversation, text] = [document.querySelector('.conversation'), document.querySelector('textarea')]
    conversation?.dispatchEvent(new DragEvent('drop', { dataTransfer: transferOf('dropped.jpeg'), ...options }))
    text?.dispatchEvent(new ClipboardEvent('paste', { clipboardData: transferOf('pasted.jpeg'), ...options }))
  })
  for (const name of ['chosen', 'dropped', 'pasted']) {
    await page.getByRole('button', { name: `Remove ${name}.jpg` }).waitFor()
  }
  const sent = await page.evaluate(() =>
    Promise.all(
      (window as unknown as PhotoWindow).sent.map(async file => {
        const { width, height } = await createImageBitmap(file)
        const [first, second] = new Uint8Array(await file.slice(0, 2).arrayBuffer())
        return { name: file.name, bytes: file.size, isJpeg: first === 0xff && second === 0xd8, width, height }
      }),
    ),
  )
  const upright = { bytes: expect.any(Number), isJpeg: true, width: 2458, height: 4096 }
  expect(sent.sort((a, b) => (a.name < b.name ? -1 : 1))).toEqual(
    ['chosen.jpg', 'dropped.jpg', 'pasted.jpg'].map(name => ({ name, ...upright })),
  )
  expect(Math.max(...sent.map(({ bytes }) => bytes))).toBeLessThanOrEqual(FILE_BYTES_MAX)
  expect(faults).toEqual([])
})

it('no animation runs if the user prefers reduced motion', async () => {
  const page = await show('conversation')
  const moving = await page.evaluate(
    () =>
      document
        .getAnimations()
        .filter(({ playState, effect }) => playState === 'running' && Number(effect?.getTiming().duration) > 0).length,
  )
  expect(moving).toBe(0)
})

it('"Talk to a person" replaces the bot with the queue position', async () => {
  const page = await show('bot-choices')
  expect(await page.locator('.queue').count()).toBe(0)
  await page.getByRole('button', { name: 'Talk to a person' }).click()
  await page.getByText("You're number 2 in line").waitFor()
  await expect.poll(() => page.locator('.handoff, .current-choices').count()).toBe(0)
  await expect.poll(() => field(page).and(page.locator(':focus')).count()).toBe(1)
})

it("screen readers get a bot's complete messages, and not its streamed text", async () => {
  const page = await show('bot-streaming')
  await expect.poll(() => page.locator('.is-streaming strong').textContent()).toBe('covered for two')
  const spoken = await page.getByRole('main').ariaSnapshot()
  expect(spoken).toContain('Pinemoss assistant (Bot)')
  expect(spoken).toContain('Pinemoss assistant is typing')
  expect(spoken).not.toContain('covered for two')
})
