// Calls the components as functions, and reads the elements that they return.
import { type ComponentChildren, toChildArray, type VNode } from 'preact'
import { expect, it, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { forwardable } from '../channel/forwardable.ts'
import { Drafts } from '../desk/drafts.ts'
import { buildTimeline } from '../desk/timeline.ts'
import { EmailCard } from './email-card.tsx'

const drafts = new Drafts(memoryStore(), 'fern')
const screen = {
  state: { activeSession: 'target' },
  desk: { drafts, tickets: { get: () => ({ merge_sources: ['source'] }) } },
  can: () => true,
  write: vi.fn(),
  writeSide: vi.fn(),
}

vi.mock('preact/hooks', () => ({
  useRef: (current: unknown) => ({ current }),
  useState: (initial: unknown) => [initial, () => {}],
}))
vi.mock('../use-screen.ts', () => ({ useScreen: () => screen }))
vi.mock('../visitor/use-action.ts', () => ({ useAction: () => ({}) }))
vi.mock('../format-time.ts', () => ({ formatFutureTime: () => '' }))
vi.mock('../conversation/lazy-parts.ts', () => ({}))
vi.mock('../conversation/message.tsx', () => ({ authorName: () => 'Dee' }))
vi.mock('./customer-addresses.ts', () => ({ customerAddresses: () => [] }))
vi.mock('./words.ts', () => ({ useCardWords: () => (key: string) => key }))

type Props = { children?: ComponentChildren; onClick?(): void }

const propsIn = (children: ComponentChildren): Props[] =>
  toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return []
    const { type, props } = child as VNode<Props>
    const isRendered = typeof type === 'function' && ['Card', 'EmailActions'].includes(type.name)
    return [props, ...propsIn(isRendered ? (type as (props: Props) => VNode)(props) : props.children)]
  })

it("a merged ticket's email is answered and forwarded from the ticket that stays", () => {
  const from = { kind: 'visitor', id: 'v1' } as const
  const events = [{ session: 'source', seq: 1, ts: 1, kind: 'message', from, text: 'Hi' }]
  const items = buildTimeline({ events, unsent: [], failed: [], me: 'a1', base: '', visitorRead: 0 })
  const props = {
    item: items[0],
    parts: items,
    items,
    visitor: 'Dee',
    email: { subject: 'Lamp', reply: { to: ['dee@work.example'], cc: [] } },
    thread: { subject: 'Lamp', signature: '' },
    conversation: { session: 'source' },
    isMerged: true,
    isHighlighted: true,
  }
  const shown = propsIn(EmailCard(props as unknown as Parameters<typeof EmailCard>[0]))
  const click = (label: string) => shown.find(({ children }) => toChildArray(children).includes(label))?.onClick?.()
  click('composer.reply')
  expect(drafts.get('target').envelope).toEqual({ to: ['dee@work.example'], cc: [] })
  expect(screen.write).toHaveBeenCalledWith('reply')
  click('email_card.forward')
  const forwards = forwardable({ session: 'target', items: [] }, [{ session: 'source', items }]).map(({ key }) => key)
  expect(screen.writeSide).toHaveBeenLastCalledWith({ forwards, subject: 'Lamp' })
})

it("marks only a teammate's email as a teammate's", () => {
  const item = { kind: 'message', from: 'visitor', seq: 2, text: 'Two meters', files: [] }
  const isMarked = (is_from_teammate: boolean) => {
    const email = { is_from_teammate }
    const props = { item, parts: [item], items: [item], email, conversation: {}, isHighlighted: true }
    const shown = propsIn(EmailCard(props as unknown as Parameters<typeof EmailCard>[0]))
    return shown.some(({ children }) => children === 'email_card.teammate')
  }
  expect([true, false].map(isMarked)).toEqual([true, false])
})
