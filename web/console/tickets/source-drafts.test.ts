// Calls the component as a function, without a DOM.
import type { VNode } from 'preact'
import { beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { Drafts } from '../desk/drafts.ts'
import { SourceDraft } from './source-drafts.tsx'

let drafts: Drafts
const write = vi.fn()

vi.mock('../use-screen.ts', () => ({
  useScreen: () => ({ desk: { drafts, conversation: (session: string) => ({ session }) }, write }),
}))
vi.mock('../conversation/use-composer-state.ts', () => ({ useDraft: (session: string) => drafts.get(session) }))
vi.mock('../visitor/words.ts', () => ({ useVisitorWords: () => (key: string) => key }))
vi.mock('./summaries.ts', () => ({ useSummaries: () => [], numberOf: () => '#1' }))

type Tag = VNode<{ children: Tag[]; onClick?: () => void }>

const render = () => SourceDraft({ source: 'source', target: 'target' }) as Tag | null
const button = () => render()?.props.children.find(({ type }: Tag) => type === 'button')

beforeEach(() => {
  drafts = new Drafts(memoryStore(), 'fern')
})

test.each([
  ['Hi Hal', '', 'reply'],
  ['', 'Check the order', 'note'],
  ['Hi Hal', 'Check the order', 'reply'],
])("a merge's target offers the source's reply %j and note %j, and keeps them apart", (reply, note, shown) => {
  expect(render()).toBeNull()
  drafts.setText('source', 'reply', reply)
  drafts.setText('source', 'note', note)
  button()?.props.onClick?.()
  expect(drafts.get('target')).toMatchObject({ reply, note })
  expect(write).toHaveBeenLastCalledWith(shown)
  expect(render()).toBeNull()
})

test('a draft that has only a file is offered too', () => {
  drafts.setFileNames('source', 'reply', ['label.pdf'])
  expect(button()).toBeDefined()
})
