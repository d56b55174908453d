// Calls the components as functions, and reads the elements that they return.
import { type ComponentChildren, toChildArray, type VNode } from 'preact'
import { expect, it, vi } from 'vitest'
import { DeliveryState } from './delivery-state.tsx'

const hooks = { values: [] as unknown[], next: 0 }

vi.mock('preact/hooks', () => ({
  useState: (initial: unknown) => {
    const at = hooks.next++
    return [
      hooks.values[at] ?? initial,
      (value: unknown) => {
        hooks.values[at] = value
      },
    ]
  },
}))
vi.mock('../use-screen.ts', () => ({ useDesk: () => ({ me: { role: 'agent' } }) }))
vi.mock('./limits.ts', () => ({ windowState: () => 'open' }))
vi.mock('./edit-button.tsx', () => ({}))
vi.mock('./queued-email.tsx', () => ({}))
vi.mock('./words.ts', () => ({
  useChannelWords: () => (key: string, params?: { address: string }) => (params ? `${key} ${params.address}` : key),
}))

type Props = { children?: ComponentChildren; onClick?(): void }

const propsIn = (children: ComponentChildren): Props[] =>
  toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return []
    const { type, props } = child as VNode<Props>
    const isRendered = typeof type === 'function' && type.name === 'Failure'
    return [props, ...propsIn(isRendered ? (type as (props: Props) => VNode)(props) : props.children)]
  })

const outbound = { state: 'failed', reason: 'unreachable', detail: '550' }
const item = { kind: 'message', from: 'agent', seq: 2, at: 10, outbound }
const RESEND = 'delivery.resend_to sun@gmail.example'

function card(later: object[] = [], to = 'sun@gmail.example', former_addresses: string[] = []) {
  hooks.values = []
  const resend = vi.fn(async () => {})
  const conversation = {
    state: { view: { channel: 'email', link: { address: 'sun@gmail.example' } }, items: [item, ...later] },
    resend,
  }
  const props = { item, conversation, link: {}, email: { to: [{ address: to }], former_addresses } }
  const find = (label: string) => {
    hooks.next = 0
    const shown = propsIn(DeliveryState(props as unknown as Parameters<typeof DeliveryState>[0]))
    return shown.find(({ children }) => toChildArray(children).includes(label))
  }
  return { resend, find }
}

it('asks before it resends an email that a later reply may have replaced', () => {
  const { resend, find } = card([{ ...item, seq: 5, outbound: { state: 'sent' } }])
  find(RESEND)?.onClick?.()
  expect(resend).not.toHaveBeenCalled()
  find('delivery.resend_anyway')?.onClick?.()
  expect(resend.mock.calls).toEqual([[2]])
})

it('resends at once if later replies have failed or were undone', () => {
  const { resend, find } = card([
    { ...item, seq: 5 },
    { ...item, seq: 7, outbound: undefined, isRecalled: true },
  ])
  find(RESEND)?.onClick?.()
  expect(resend).toHaveBeenCalledOnce()
})

// A new address changes the email's headers at once, and a new customer only when it is resent.
it.each(['sun@gmail.example', 'sun@gmial.example'])('names the bounced and the corrected address of %s', to => {
  const { find } = card([], to, ['sun@gmial.example'])
  for (const label of ['delivery.failed_for sun@gmial.example', 'delivery.corrected', RESEND])
    expect(find(label)).toBeDefined()
  expect(find('delivery.unreachable_email')).toBeUndefined()
  expect(card([], to).find('delivery.unreachable_email')).toBeDefined()
})
