// Calls the widget's forms as functions, without a DOM. They keep no state between calls, so each call is a reload.
import type { VNode } from 'preact'
import { expect, test, vi } from 'vitest'
import type { Conversation } from '../protocol/state.ts'
import { Composer } from './conversation/composer.tsx'
import { EmailRequest, ReplyAddress } from './conversation/email-request.tsx'
import { LongWait } from './conversation/queue-position.tsx'
import { Rating } from './conversation/rating.tsx'
import { formOf, type Target, targetOf } from './conversation/target.ts'
import { PreChatForm } from './pre-chat/pre-chat-form.tsx'
import { message, site, state } from './states/fixtures.ts'
import { PreviewChat } from './states/preview.ts'
import { TeamChoice } from './team-choice.tsx'

vi.mock('preact/hooks', () => ({
  useState: (initial: unknown) => [initial, () => {}],
  useRef: (current: unknown) => ({ current }),
  useEffect: () => {},
  useLayoutEffect: () => {},
}))
vi.mock('../ui/translator.ts', () => ({ useTranslator: () => (key: string) => key }))
vi.mock('./suggestions/use-suggestions.ts', () => ({ useSuggestions: () => ({ questions: [] }) }))

interface Props {
  children?: unknown
  value?: string
  field?: { name: string }
  onChange(value: string): void
  onInput(event: object): void
  onSubmit(event: object): void
}

function find(tree: unknown, isWanted: (tag: VNode<Props>) => boolean): Props | undefined {
  if (Array.isArray(tree)) return tree.map(child => find(child, isWanted)).find(Boolean)
  const tag = tree as VNode<Props> | null
  if (!tag?.props) return undefined
  return isWanted(tag) ? tag.props : find(tag.props.children, isWanted)
}

const textarea = (tree: unknown) => find(tree, ({ type }) => type === 'textarea')
const type = (tree: unknown, value: string) => textarea(tree)?.onInput({ currentTarget: { value } })
const submit = (tree: unknown) => find(tree, ({ type }) => type === 'form')?.onSubmit({ preventDefault() {} })
const ignore = () => {}

test.each([false, true])('the form offers teams only if the site has selected them: %s', canChooseTeam => {
  const teams = ['Sales', 'Fraud'].map((name, at) => ({ team: `t${at + 1}`, name }))
  const chat = new PreviewChat(state({ site: site({ teams, canChooseTeam }) }))
  const form = PreChatForm({ state: chat.state, chat, locale: 'en', onBack: ignore, onClose: ignore, onSent: ignore })
  expect(find(form, ({ type }) => (type as unknown) === TeamChoice) !== undefined).toBe(canChooseTeam)
})

test('pre-chat fields stay until the form is sent, and a removed field is not sent', () => {
  const appearance = { fields: [{ name: 'name' }, { name: 'order' }] }
  const forms = { preChat: { removed: 'Old' } }
  const chat = new PreviewChat(state({ site: site({ appearance }), draft: 'Hello', forms }))
  const about = vi.spyOn(chat, 'about')
  const render = () =>
    PreChatForm({ state: chat.state, chat, locale: 'en', onBack: ignore, onClose: ignore, onSent: ignore })
  const field = (name: string, tree = render()) => find(tree, ({ props }) => props.field?.name === name)
  const autofilled = render()
  field('name', autofilled)?.onChange('Ada')
  field('order', autofilled)?.onChange('R-1')
  expect([field('name')?.value, field('order')?.value]).toEqual(['Ada', 'R-1'])
  submit(render())
  expect(about.mock.calls).toEqual([[{ name: 'Ada', order: 'R-1' }, true]])
  expect(field('name')?.value).toBe('')
})

test("a rating's comment stays open until it is sent, and only for its conversation", () => {
  const chat = new PreviewChat(state())
  const rate = vi.spyOn(chat, 'rate').mockImplementation(ignore)
  const render = (lastAt: number) => {
    const conversation = { lastAt, rating: { score: 4, comment: '' } } as Conversation
    return Rating({ chat, conversation, saved: chat.state.forms?.rating, canComment: true })
  }
  chat.setForm('rating', { of: '1', score: '4', comment: 'Qu' })
  type(render(1), 'Quick')
  expect([textarea(render(1))?.value, textarea(render(2))]).toEqual(['Quick', undefined])
  submit(render(1))
  expect([rate.mock.calls, textarea(render(1))]).toEqual([[[4, 'Quick']], undefined])
})

test.each([
  [1, [['Hello there']], 'Draft', undefined],
  [16, [], 'Hello there\nDraft', 'reply'],
])('an edit is kept, and is not lost if it is saved after %i minutes', (minutes, edits, draft, kind) => {
  const item = message('visitor', 'Hello', Date.now() - minutes * 60_000, { delivery: 'delivered' })
  const chat = new PreviewChat(state({ items: [item], draft: 'Draft' }))
  const edit = vi.spyOn(chat, 'edit')
  const onTarget = (next: Target | null) => chat.setForm('target', next ? formOf(next, chat.state) : undefined)
  const render = () => {
    const props = { state: chat.state, chat, target: targetOf(chat.state, [item]), onTarget, page: {}, files: {} }
    return Composer(props as unknown as Parameters<typeof Composer>[0])
  }
  onTarget({ kind: 'edit', item, text: item.text })
  type(render(), 'Hello there')
  expect(textarea(render())?.value).toBe('Hello there')
  expect(targetOf({ ...chat.state, visitor: { visitor: 'v', session: 'other' } }, [item])).toBeNull()
  submit(render())
  expect(edit.mock.calls.map(([, text]) => [text])).toEqual(edits)
  expect([chat.state.draft, targetOf(chat.state, [item])?.kind]).toEqual([draft, kind])
})

test('an address that was typed while waiting is submitted after a reload', () => {
  const onEmail = vi.fn()
  const saved = state({ forms: { email: { email: 'ada@a.example' } } })
  const card = LongWait({ state: saved, onEmail, onTypeEmail: ignore, onChangeEmail: ignore })
  const props: unknown = find(card, tag => (tag.type as unknown) === EmailRequest)
  submit(EmailRequest(props as Parameters<typeof EmailRequest>[0]))
  expect(onEmail.mock.calls).toEqual([['ada@a.example']])
})

test.each([
  [{}, true],
  [{ isEmailConfirmed: true }, false],
  [{ isEmailLocked: true }, false],
])('a confirmation request is announced only for a typed address: %o', (known, isAnnounced) => {
  const typed = state({ site: site({ emailsReplies: true }), email: 'ada@a.example', ...known })
  const line = ReplyAddress({ state: typed, onChange: ignore })
  const hint = find(line, ({ props }) => String(props.children).startsWith('Our first email will ask you to confirm'))
  expect(hint !== undefined).toBe(isAnnounced)
})
