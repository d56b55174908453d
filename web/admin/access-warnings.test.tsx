// Checks that the admin page shows risky access. The tests call components as functions, without a DOM.
import { type ComponentChildren, toChildArray, type VNode } from 'preact'
import { beforeAll, expect, it, vi } from 'vitest'
import { setTranslator } from '../ui/translator.ts'
import { LlmSheet } from './bots/llm-sheet.tsx'
import { ApiKeys } from './integrations/api-keys.tsx'
import { People } from './people/people.tsx'
import { Teams } from './people/teams.tsx'
import { loadAdminTranslator } from './words.ts'

const resources: Record<string, unknown> = {
  agents: { agents: ['a1', 'a2', 'a3'].map(agent => ({ agent, name: agent, role: 'agent' })) },
  desk: { teams: [{ team: 't1', name: 'Returns' }], seats: [] },
  'sign-in': { with_second_factor: [], with_sso: ['a1'] },
  'agent-emails': {
    emails: [
      { agent: 'a2', email: 'two@elsewhere.example', self_saved: true },
      { agent: 'a3', email: 'three@shop.example', self_saved: false },
    ],
  },
  keys: {
    keys: [
      { name: 'old', scopes: ['desk:read', 'webhooks:write'], created_ms: 1 },
      { name: 'new', scopes: ['webhook-endpoints:write', 'channels:write', 'llms:write'], created_ms: 1 },
    ],
  },
}

vi.mock('preact/hooks', () => ({ useState: (first: unknown) => [typeof first === 'function' ? first() : first] }))
vi.mock('./site/use-site.ts', () => ({
  useSite: () => ({ role: 'owner', api: { nodes: ['/'] } }),
  useAction: () => ({ problem: null }),
  useResource: (path: string) => ({ value: resources[path] ?? null }),
}))
beforeAll(async () => setTranslator(await loadAdminTranslator('en')))

type Element = VNode<{ class?: string; type?: string; receivesSecrets?: boolean; resource?: unknown; texts?: string[] }>

/** Lists the elements. Of the components, it calls only those that render a resource. */
function elementsOf(children: ComponentChildren): Element[] {
  return toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return []
    const { type, props } = child as Element
    const inner = props.resource ? (type as (props: object) => ComponentChildren)(props) : props.children
    return [child as Element, ...elementsOf(inner)]
  })
}

const tagsOf = (row: Element) =>
  elementsOf(row)
    .filter(({ props }) => props.class?.split(' ').includes('tag'))
    .map(({ props }) => props.children)

it('marks teammates who have a linked identity or a self-saved address', () => {
  const [, ...rows] = elementsOf(People()).filter(({ type }) => type === 'tr')
  expect(rows.map(tagsOf)).toEqual([['SSO'], ['Self-saved email'], []])
})

it.each([People, Teams])('warns about a team without members', page => {
  expect(elementsOf(page()).flatMap(({ props }) => props.texts ?? [])).toEqual([expect.stringContaining('“Returns”')])
})

it('marks keys whose scopes grant more than their names say', () => {
  const rows = elementsOf(ApiKeys()).filter(({ type }) => type === 'li')
  expect(rows.map(tagsOf)).toEqual([['Broad access'], []])
})

it("treats an LLM's URL as one that receives secrets", () => {
  const fields = elementsOf(LlmSheet({ llm: null, taken: [], onClose: vi.fn() }))
  expect(fields.filter(({ props }) => props.type === 'url').map(({ props }) => props.receivesSecrets)).toEqual([true])
})
