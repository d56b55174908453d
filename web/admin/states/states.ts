// Every screen of the admin pages.
import { chooseFile, fill, pause, press, type State, translate } from './actions.ts'
import { botStates } from './bot-states.ts'

export const states: Record<string, State> = {
  login: { section: '' },
  'not-yours': { section: '' },
  appearance: { section: 'appearance', act: () => pause(1500) },
  bubble: { section: 'appearance', act: () => press('look.bubble') },
  'form-field': { section: 'appearance', act: () => press('do.edit_one', { name: 'Topic' }) },
  install: { section: 'install' },
  'chat-link': { section: 'link' },
  'set-up': { section: 'install' },
  find: {
    section: 'people',
    act: () => void document.dispatchEvent(new KeyboardEvent('keydown', { key: 'k', ctrlKey: true, bubbles: true })),
  },
  channels: { section: 'channels' },
  'channel-new': { section: 'channels', act: () => press('channels.one') },
  channel: { section: 'channels', act: () => press('do.edit_one', { name: 'shop' }) },
  encryption: { section: 'encryption' },
  plugins: { section: 'plugins' },
  plugin: { section: 'plugins', act: () => press('do.edit_one', { name: 'refunds' }) },
  experiments: { section: 'experiments' },
  experiment: { section: 'experiments', act: () => press('do.edit_one', { name: 'greeting' }) },
  people: { section: 'people' },
  invite: { section: 'people', act: () => press('who.invite') },
  'invite-link': {
    section: 'people',
    async act() {
      await press('who.invite')
      await fill('who.login', 'clover')
      await press('who.make_link')
      await pause(200)
    },
  },
  person: { section: 'people', act: () => press('do.edit_one', { name: 'Alder' }) },
  'person-menu': { section: 'people', act: () => press('do.more_of', { name: 'Sorrel' }) },
  remove: {
    section: 'people',
    async act() {
      await press('do.more_of', { name: 'Sorrel' })
      await press('do.remove')
    },
  },
  teams: { section: 'teams' },
  'sign-in': { section: 'sign-in' },
  api: {
    section: 'api',
    async act() {
      document.querySelector<HTMLElement>('.api summary')?.click()
      await pause(60)
      for (const field of document.querySelectorAll<HTMLInputElement>('.api form input')) {
        field.value = 'refund'
        field.dispatchEvent(new InputEvent('input', { bubbles: true }))
        await pause(20)
      }
      await press('api.send')
    },
  },
  team: { section: 'teams', act: () => press('do.edit_one', { name: 'Returns and repairs' }) },
  routing: { section: 'routing' },
  rule: {
    section: 'routing',
    async act() {
      await press('do.more_of', { name: translate('route.nth', { n: 2 }) })
      await press('do.edit')
    },
  },
  'dry-run': { section: 'routing', act: () => press('try.go') },
  hours: { section: 'routing', act: () => press('do.edit') },
  sla: { section: 'sla' },
  ...botStates,
  triggers: { section: 'triggers' },
  trigger: { section: 'triggers', act: () => press('do.edit_one', { name: 'Cart' }) },
  canned: { section: 'canned' },
  reply: { section: 'canned', act: () => press('do.edit_one', { name: '/postage' }) },
  macros: { section: 'macros' },
  macro: { section: 'macros', act: () => press('do.edit_one', { name: 'To the workshop' }) },
  labels: { section: 'labels' },
  label: { section: 'labels', act: () => press('do.edit_one', { name: 'refund' }) },
  attributes: { section: 'attributes' },
  attribute: {
    section: 'attributes',
    act: () => press('do.edit_one', { name: `Plan (${translate('attr.visitor')})` }),
  },
  import: {
    section: 'canned',
    async act() {
      await press('csv.import')
      await chooseFile(
        'Our replies;;\nShortcut;Text;Team\nhi;Good day!;\nsize please;;\nbye;Goodbye, and good hiking!;Advice\n',
      )
    },
  },
  'import-people': {
    section: 'people',
    async act() {
      await press('csv.import')
      await chooseFile('E-mail,Name,Role\nclover@pinemoss.example,Clover,supervisor\nalder,Alder,\n')
      await press('csv.go', { n: 2 })
      await pause(200)
    },
  },
  webhooks: { section: 'webhooks' },
  webhook: { section: 'webhooks', act: () => press('do.edit_one', { name: 'crm' }) },
  deliveries: { section: 'webhooks', act: () => press('hook.log') },
  dead: { section: 'webhooks', act: () => press('hook.dead', { n: 2 }) },
  'api-keys': { section: 'api-keys' },
  'api-key': { section: 'api-keys', act: () => press('key.one') },
  identity: { section: 'identity' },
  mail: { section: 'mail' },
  audit: { section: 'audit', act: () => pause(300) },
  retention: { section: 'retention' },
  visitors: {
    section: 'visitors',
    async act() {
      await fill('erase.who', 'lin')
      await press('do.search')
      await pause(200)
    },
  },
  blocklist: { section: 'blocklist' },
  reports: { section: 'reports', act: () => pause(300) },
  'reports-long': {
    section: 'reports',
    async act() {
      await pause(200)
      await fill('rep.period', '90')
      await fill('rep.period', 'custom')
      await press('rep.by_team')
      await pause(300)
    },
  },
}
