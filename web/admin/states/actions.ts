// The user actions that lead to each screen of the states page.
import { useTranslator } from '../../ui/translator.ts'
import type { FakeApi } from '../testing/fake-api.ts'
import type { AdminKey, AdminTranslator } from '../words.ts'

export interface State {
  section: string
  /** Changes the site before the page loads. */
  prepare?(api: FakeApi): void
  act?(api: FakeApi): void | Promise<void>
}

export const pause = (ms: number) => new Promise<void>(resolve => setTimeout(resolve, ms))

/** Translates a key into the page's current language. */
export const translate = (key: AdminKey, values?: Readonly<Record<string, string | number>>) =>
  (useTranslator() as AdminTranslator)(key, values)

/** Presses the button or link with this label, and waits up to 3 seconds for it to appear. */
export async function press(key: AdminKey, values?: Readonly<Record<string, string | number>>): Promise<void> {
  const name = translate(key, values)
  const find = () => {
    const scope = document.querySelector('.menu') ?? [...document.querySelectorAll('dialog')].at(-1) ?? document
    const all = [...scope.querySelectorAll<HTMLElement>('button, a')]
    return all.find(each => (each.getAttribute('aria-label') ?? each.textContent ?? '').trim() === name)
  }
  for (let tries = 0; tries < 60 && !find(); tries++) await pause(50)
  const found = find()
  if (!found) throw new Error(`no button or link is labeled ${name}`)
  found.click()
  await pause(60)
}

/** Fills in the field with this label. */
export async function fill(key: AdminKey, text: string): Promise<void> {
  const name = translate(key)
  const found = [...document.querySelectorAll('label')].reverse().find(each => each.textContent?.trim() === name)
  const field = found?.control as HTMLInputElement | null | undefined
  if (!field) throw new Error(`no field is labeled ${name}`)
  field.value = text
  field.dispatchEvent(new InputEvent('input', { bubbles: true }))
  field.dispatchEvent(new Event('change', { bubbles: true }))
  await pause(30)
}

/** Chooses a file with this text. */
export async function chooseFile(text: string): Promise<void> {
  const input = document.querySelector<HTMLInputElement>('input[type=file]')
  const files = new DataTransfer()
  files.items.add(new File([text], 'table.csv', { type: 'text/csv' }))
  if (!input) throw new Error('the page has no file input')
  input.files = files.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
  await pause(400)
}
