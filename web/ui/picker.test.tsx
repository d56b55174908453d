import type { VNode } from 'preact'
import { expect, it, vi } from 'vitest'
import { type Option, Picker } from './picker.tsx'

// The test calls the component as a function, without a DOM.
vi.mock('preact/hooks', () => ({
  useState: () => [0, () => {}],
  useRef: () => ({ current: null }),
  useEffect: () => {},
  useLayoutEffect: () => {},
}))

type Tag = VNode<{ children?: Tag[]; onKeyDown?: (event: object) => void }>

/** Presses Enter in the search field, and returns the keys of the picked options. */
function pressEnter(...options: Pick<Option, 'key' | 'isStale'>[]): string[] {
  const picked: string[] = []
  const groups = [{ options: options.map(option => ({ ...option, text: option.key, pick() {} })) }]
  const onPick = ({ key }: Option) => void picked.push(key)
  const dialog = Picker({ label: '', icon: '', groups, query: 'lee', onQuery() {}, onPick, onClose() {} }) as Tag
  const field = dialog.props.children?.[0]?.props.children?.find((tag: Tag) => tag.type === 'input')
  field?.props.onKeyDown?.({ key: 'Enter', preventDefault() {} })
  return picked
}

it('Enter picks nothing while the first option is from an earlier query', () => {
  expect(pressEnter({ key: 'kim', isStale: true }, { key: 'sign out' })).toEqual([])
  expect(pressEnter({ key: 'lee', isStale: false })).toEqual(['lee'])
  expect(pressEnter({ key: 'resolve' }, { key: 'kim', isStale: true })).toEqual(['resolve'])
})
