// How a screen of the states page is reached: its section, and what somebody did there.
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

/** What the page says, in whichever language it is shown. */
export const told = (key: AdminKey, places?: Readonly<Record<string, string | number>>) =>
  (useTranslator() as AdminTranslator)(key, places)

/** Presses the button or link with this label, and waits up to 3 seconds for it to appear. */
export async function press(key: AdminKey, places?: Readonly<Record<string, string | number>>): Promise<void> {
  const name = told(key, places)
  const find = () => {
    const scope = document.querySelector('.menu') ?? [...document.querySelectorAll('dialog')].at(-1) ?? document
    const all = [...scope.querySelectorAll<HTMLElement>('button, a')]
    return all.find(each => (each.getAttribute('aria-label') ?? each.textContent ?? '').trim() === name)
  }
  for (let tries = 0; tries < 60 && !find(); tries++) await pause(50)
  const found = find()
  if (!found) throw new Error(`there is no ${name}`)
  found.click()
  await pause(60)
}

/** Writes into the field that is labelled so. */
export async function write(key: AdminKey, text: string): Promise<void> {
  const name = told(key)
  const found = [...document.querySelectorAll('label')].reverse().find(each => each.textContent?.trim() === name)
  const field = found?.control as HTMLInputElement | null | undefined
  if (!field) throw new Error(`there is no field ${name}`)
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
  if (!input) throw new Error('there is nowhere to choose a file')
  input.files = files.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
  await pause(400)
}
