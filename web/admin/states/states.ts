// Every screen of the admin pages.
import { savedAccount } from '../testing/fake-channels.ts'
import { chooseFile, fill, pause, press, type State, translate } from './actions.ts'
import { botStates } from './bot-states.ts'

export const states: Record<string, State> = {
  login: { section: '' },
  'access-denied': { section: '' },
  appearance: { section: 'appearance', act: () => pause(1500) },
  bubble: { section: 'appearance', act: () => press('appearance.bubble') },
  'form-field': { section: 'appearance', act: () => press('action.edit_named', { name: 'Topic' }) },
  install: { section: 'install' },
  'chat-link': { section: 'link' },
  onboarding: { section: 'install' },
  search: {
    section: 'people',
    act: () => void document.dispatchEvent(new KeyboardEvent('keydown', { key: 'k', ctrlKey: true, bubbles: true })),
  },
  channels: { section: 'channels' },
  'channel-new': { section: 'channels', act: () => press('channels.new') },
  channel: { section: 'channels', act: () => press('action.edit_named', { name: 'shop' }) },
  'mailbox-import': {
    section: 'mail',
    prepare(api) {
      const account = savedAccount('help', {
        platform: 'email',
        fields: { address: 'help@pinemoss.example', imap_server: 'imap.pinemoss.example', folders: 'on' },
        folders: { sent: true, junk: false },
        backlog: { since_ms: 0, imported: 18, remaining: 42, error: null },
      })
      api.resources['channel-accounts'] = { accounts: [account] }
    },
    act: () => press('action.edit_named', { name: 'help' }),
  },
  encryption: { section: 'encryption' },
  plugins: { section: 'plugins' },
  plugin: { section: 'plugins', act: () => press('action.edit_named', { name: 'refunds' }) },
  experiments: { section: 'experiments' },
  experiment: { section: 'experiments', act: () => press('action.edit_named', { name: 'greeting' }) },
  people: { section: 'people' },
  invite: { section: 'people', act: () => press('teammate.invite') },
  'invite-link': {
    section: 'people',
    async act() {
      await press('teammate.invite')
      await fill('teammate.username', 'clover')
      await press('teammate.create_invite_link')
      await pause(200)
    },
  },
  person: { section: 'people', act: () => press('action.edit_named', { name: 'Alder' }) },
  'person-menu': { section: 'people', act: () => press('action.more_for', { name: 'Sorrel' }) },
  remove: {
    section: 'people',
    async act() {
      await press('action.more_for', { name: 'Sorrel' })
      await press('action.remove')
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
  team: { section: 'teams', act: () => press('action.edit_named', { name: 'Returns and repairs' }) },
  routing: { section: 'routing' },
  rule: {
    section: 'routing',
    async act() {
      await press('action.more_for', { name: translate('routing.rule_number', { n: 2 }) })
      await press('action.edit')
    },
  },
  'dry-run': { section: 'routing', act: () => press('routing_test.submit') },
  hours: { section: 'hours' },
  'hours-form': { section: 'hours', act: () => press('action.edit') },
  sla: { section: 'sla' },
  ...botStates,
  triggers: { section: 'triggers' },
  trigger: { section: 'triggers', act: () => press('action.edit_named', { name: 'Cart' }) },
  canned: { section: 'canned' },
  reply: { section: 'canned', act: () => press('action.edit_named', { name: '/postage' }) },
  automations: { section: 'automations' },
  automation: { section: 'automations', act: () => press('action.edit_named', { name: 'Tidy up' }) },
  'automation-warnings': {
    section: 'automations',
    prepare(api) {
      const when = [
        { fact: 'mailbox', is: ['support', 'Customer care'] },
        { fact: 'text', contains: 'invoice, cancel' },
        { fact: 'subject', contains_none: ['newsletter', 'survey'] },
        { fact: 'business_hours', open: false },
      ]
      const actions = [{ say: 'Hi {{visitor.name}}, this is #{{number}}.' }, { transfer: { team: 't9' } }]
      api.resources.automations = { automations: [{ name: 'Billing', trigger: 'visitor_opened', when, actions }] }
    },
    act: () => press('action.edit_named', { name: 'Billing' }),
  },
  macros: { section: 'macros' },
  macro: { section: 'macros', act: () => press('action.edit_named', { name: 'To the workshop' }) },
  labels: { section: 'labels' },
  label: { section: 'labels', act: () => press('action.edit_named', { name: 'refund' }) },
  attributes: { section: 'attributes' },
  'customer-fields': { section: 'attributes/customer' },
  attribute: { section: 'attributes/customer', act: () => press('action.edit_named', { name: 'Plan' }) },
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
      await press('csv.submit', { n: 2 })
      await pause(200)
    },
  },
  'import-history': { section: 'import' },
  webhooks: { section: 'webhooks' },
  webhook: { section: 'webhooks', act: () => press('action.edit_named', { name: 'crm' }) },
  deliveries: { section: 'webhooks', act: () => press('webhook.log') },
  undelivered: { section: 'webhooks', act: () => press('webhook.undelivered_count', { n: 2 }) },
  'api-keys': { section: 'api-keys' },
  'api-key': { section: 'api-keys', act: () => press('api_key.new') },
  identity: { section: 'identity' },
  mail: { section: 'mail' },
  'mail-mailboxes': {
    section: 'mail',
    prepare(api) {
      const accounts = ['care', 'wholesale'].map(name =>
        savedAccount(name, {
          platform: 'email',
          fields: { address: `${name}@pinemoss.example`, smtp_server: 'smtp.pinemoss.example' },
        }),
      )
      api.resources['channel-accounts'] = { accounts: [...accounts, savedAccount('orders', { platform: 'telegram' })] }
      api.resources.mail = { ...(api.resources.mail as object), mailbox: 'care', built_in: null }
    },
  },
  'mail-first': {
    section: 'mail',
    prepare(api) {
      api.resources['channel-accounts'] = { accounts: [] }
      api.resources.mail = { ...(api.resources.mail as object), can_send: false, built_in: null }
    },
  },
  audit: { section: 'audit', act: () => pause(300) },
  retention: { section: 'retention' },
  blocklist: { section: 'blocklist' },
  reports: { section: 'reports', act: () => pause(300) },
  'reports-long': {
    section: 'reports',
    async act() {
      await pause(200)
      await fill('reports.period', '90')
      await fill('reports.period', 'custom')
      await press('reports.by_team')
      await pause(300)
    },
  },
}
