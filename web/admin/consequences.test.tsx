// Checks that the admin pages say what an action does, and name what was removed. The tests call components as
// functions, without a DOM.
import { type ComponentChildren, toChildArray, type VNode } from 'preact'
import { beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { setTranslator } from '../ui/translator.ts'
import { Automations } from './automation/automations.tsx'
import { Audit } from './data/audit.tsx'
import { PersonMenu } from './people/person-menu.tsx'
import { PersonSheet } from './people/person-sheet.tsx'
import { TeamSheet } from './people/team-sheet.tsx'
import { Canned } from './replies/canned.tsx'
import { HoursSheet } from './routing/hours-sheet.tsx'
import { facts } from './testing/fake-facts.ts'
import { loadAdminTranslator } from './words.ts'

const resources: Record<string, unknown> = {
  agents: { agents: [] },
  'agents?include_removed=true': { agents: [{ agent: 'a2', name: 'ada', role: 'admin' }] },
  facts: { facts },
  desk: { teams: [], seats: [], rules: {} },
  rules: { routes: [{ team: 't2' }, { team: 't1' }] },
  automations: { automations: [{ name: 'Refunds', actions: [{ say: 'Hi' }, { transfer: { team: 't1' } }] }] },
  macros: {
    macros: [
      { name: 'Escalate', actions: [{ transfer: { team: 't1' } }] },
      { name: 'Tag', actions: [{ label: 't1' }] },
    ],
  },
}
const site = { role: 'owner', confirm: vi.fn(), write: vi.fn(), api: { write: vi.fn() }, refresh: vi.fn() }
const act = (work: () => Promise<unknown>) => work()

/** What the user has changed in a form. */
let edits: object | undefined

vi.mock('preact/hooks', () => ({
  useState: (first: object) => [edits ? { ...first, ...edits } : typeof first === 'function' ? first() : first],
}))
vi.mock('./site/use-site.ts', () => ({
  useSite: () => site,
  useAction: () => ({ act, problem: null }),
  useResource: (path: string) => ({ value: resources[path] ?? null }),
}))
beforeAll(async () => setTranslator(await loadAdminTranslator('en')))
beforeEach(() => {
  vi.resetAllMocks()
  edits = undefined
})

interface Props {
  children?: ComponentChildren
  onClick(): void
  onPick(): void
  onSwitch(on: boolean): void
  nameOf(kind: string, id: string): string
  renderRow(row: object): VNode
  actions(row: object): VNode<Props>
}

/** Lists the props of all elements, including those in menus. */
function propsOf(children: unknown): Props[] {
  if (typeof children === 'function') return propsOf(children())
  return toChildArray(children as ComponentChildren).flatMap(child => {
    if (typeof child !== 'object') return propsOf(typeof child === 'function' ? child : null)
    const props = child.props as Props
    return [props, ...propsOf(props.children)]
  })
}

const having = (tree: unknown, name: keyof Props) => propsOf(tree).find(props => name in props)
const labeled = (tree: unknown, label: string) => propsOf(tree).find(({ children }) => children === label)
const textsOf = (tree: unknown) => propsOf(tree).map(({ children }) => children)

const rule = { name: 'Billing', trigger: 'labeled', when: [{ fact: 'label', is: ['vip'] }], actions: [{ say: 'Hi' }] }

it('the audit log names a removed teammate', () => {
  expect(having(Audit(), 'nameOf')?.nameOf('agent', 'a2')).toBe('ada')
})

it("a canned reply does not show a removed team's ID", () => {
  const row = having(Canned(), 'renderRow')?.renderRow({ shortcut: 'hi', text: 'Hello', team: 't7' })
  expect(textsOf(row)).toContain('Removed team')
})

it("a rule's row shows its conditions", () => {
  const row = having(Automations(), 'renderRow')?.renderRow(rule)
  const { type, props } = row as VNode
  expect(textsOf((type as (props: object) => VNode)(props))).toContainEqual(expect.stringContaining('Label is vip'))
})

it("a rule's switch sends nothing that could undo a colleague's edit", () => {
  having(Automations(), 'actions')?.actions(rule).props.onSwitch(false)
  expect(site.write.mock.calls).toEqual([['PUT', 'automations/Billing', { on: false }]])
})

it.each([false, true])('business hours are removed only after a confirmation: %s', async isConfirmed => {
  site.confirm.mockResolvedValue(isConfirmed)
  const save = vi.fn()
  const sheet = HoursSheet({ hours: { zone: 'UTC', week: [], days: [] }, save, onClose: vi.fn() })
  labeled(sheet, 'Remove business hours')?.onClick()
  await new Promise(done => setTimeout(done))
  expect(save.mock.calls).toEqual(isConfirmed ? [[null]] : [])
  expect(site.confirm.mock.lastCall?.[0].text).toContain('holidays')
})

it.each([
  ['Remove', 'will stop working permanently: crm, shop'],
  ['Suspend', 'will stop working permanently: crm, shop'],
  ['Reset second factors', 'password link'],
])('%s warns of what else stops working', (action, warning) => {
  const person = { agent: 'a2', name: 'ada', role: 'admin' }
  const props: object = { person, act, hasFactor: true, keys: ['crm', 'shop'] }
  labeled(PersonMenu(props as Parameters<typeof PersonMenu>[0]), action)?.onPick()
  expect(site.confirm.mock.lastCall?.[0].text).toContain(warning)
})

it.each([
  ['supervisor', ['crm', 'shop'], true],
  ['supervisor', [], false],
  ['owner', ['crm', 'shop'], false],
])('making an admin a %s asks first if it revokes the keys %j', async (role, keys, isAsked) => {
  edits = { role }
  const props: object = { person: { agent: 'a2', name: 'ada', role: 'admin' }, desk: resources.desk, keys }
  await PersonSheet(props as Parameters<typeof PersonSheet>[0]).props.save()
  const texts = site.confirm.mock.calls.map(([{ text }]) => text)
  expect(texts).toEqual(isAsked ? [expect.stringContaining('will stop working permanently: crm, shop')] : [])
  expect(site.api.write.mock.calls).toEqual(isAsked ? [] : [['PUT', 'agents/a2/role', { role }]])
})

it.each([
  ['t1', 'need a new target: routing rule 2, the rule “Refunds”, and the macro “Escalate”.'],
  ['t3', 'available to all agents.'],
])('removing the team %s names what transfers to it', (team, ending) => {
  const props: object = { team: { team, name: 'Returns' }, desk: resources.desk, people: [] }
  labeled(TeamSheet(props as Parameters<typeof TeamSheet>[0]), 'Remove team')?.onClick()
  expect(site.confirm.mock.lastCall?.[0].text.slice(-ending.length)).toBe(ending)
})
