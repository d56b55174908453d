// Checks the warnings and errors of the admin page's fields. The tests call components as functions, without a DOM.
import { type ComponentChildren, toChildArray, type VNode } from 'preact'
import { beforeAll, expect, it, vi } from 'vitest'
import { setTranslator } from '../../ui/translator.ts'
import { sharedEn } from '../../ui/words/shared-en.ts'
import { PairFields } from '../plugins/pair-fields.tsx'
import { loadAdminTranslator } from '../words.ts'
import { TextField } from './form.tsx'

const setCustomValidity = vi.hoisted(() => vi.fn<(error: string) => void>())
const state = vi.hoisted(() => ({ value: false }))

vi.mock('preact/hooks', () => ({
  useId: () => 'field',
  useLayoutEffect: (effect: () => void) => effect(),
  useRef: () => ({ current: { setCustomValidity } }),
  useState: () => [state.value, (value: boolean) => Object.assign(state, { value })],
}))
beforeAll(async () => setTranslator(await loadAdminTranslator('en')))

type Element = VNode<{ id?: string; 'aria-describedby'?: string }>
const WARNING = sharedEn['url.unencrypted']

function elementsOf(children: ComponentChildren): Element[] {
  return toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return []
    const { type, props } = child as Element
    if (typeof type === 'function') return elementsOf((type as (props: object) => ComponentChildren)(props))
    return [child as Element, ...elementsOf(props.children)]
  })
}

/** The texts that describe the inputs, as a screen reader finds them. */
function descriptions(field: ComponentChildren): ComponentChildren[] {
  const all = elementsOf(field)
  const ids = all.flatMap(({ props }) => props['aria-describedby']?.split(' ') ?? [])
  return all.filter(({ props }) => ids.some(id => id === props.id)).flatMap(({ props }) => toChildArray(props.children))
}

it.each([
  ['http://llm.example/v1', true, [WARNING, 'Hint']],
  ['https://llm.example/v1', true, ['Hint']],
  ['http://localhost:11434', true, ['Hint']],
  ['http://shop.example', false, ['Hint']],
])('warns about %s only if secrets would cross the internet unencrypted', (value, receivesSecrets, expected) => {
  const field = <TextField label="URL" hint="Hint" value={value} receivesSecrets={receivesSecrets} onText={vi.fn()} />
  expect(descriptions(field)).toEqual(expected)
})

it("warns about an http:// URL in a plug-in's settings", () => {
  const pairs = ['http://crm.example', 'https://crm.example'].map(value => ({ name: value, value }))
  expect(descriptions(<PairFields kind="config" pairs={pairs} onChange={vi.fn()} />)).toEqual([WARNING])
})

it.each([
  [{ value: '   ', required: true }, true],
  [{ value: '\u3000', required: true }, true],
  [{ value: ' Tidy up ', required: true }, false],
  [{ value: '   ' }, false],
  [{ value: '   ', required: true, type: 'password' }, false],
] as const)('the field %j blocks its form: %s', (props, isBlocked) => {
  setCustomValidity.mockClear()
  TextField({ label: 'Name', onText() {}, ...props })
  expect(setCustomValidity.mock.calls.map(([error]) => error !== '')).toEqual([isBlocked])
})

it('an emptied number field stays empty until it gets a digit or loses the focus', () => {
  type Input = VNode<{ value: string; onInput(event: object): void; onBlur(): void }>
  const field = <TextField label="Hours" type="number" value="1" onText={vi.fn()} />
  const input = () => (elementsOf(field).find(({ type }) => type === 'input') as unknown as Input).props
  const type = (value: string) => input().onInput({ currentTarget: { value } })
  for (const finish of [() => type('1'), () => input().onBlur()]) {
    type('')
    expect(input().value).toBe('')
    finish()
    expect(input().value).toBe('1')
  }
})
