// Fake plug-ins, by API path.
import type { PluginStatus } from '../plugins/plugin.ts'

const at_ms = Date.now() - 600_000

const cards: PluginStatus = {
  name: 'card-filter',
  on: true,
  events: [],
  filter: true,
  on_filter_error: 'reject',
  hosts: [],
  config: {},
  give_up_s: 86_400,
  secrets: [],
  module: { sha256: '5f3a9c1e'.repeat(8), bytes: 41_200, uploaded_ms: at_ms },
  state: 'running',
  calls: 1840,
  failures: 0,
  retrying: 0,
  dead: 0,
  errors: [],
  partial: false,
}

const refunds: PluginStatus = {
  ...cards,
  name: 'refunds',
  events: ['label'],
  filter: false,
  hosts: ['api.pinemoss.example'],
  config: { label: 'refund' },
  secrets: ['api_key'],
  state: 'paused',
  calls: 52,
  failures: 3,
  retrying: 1,
  errors: [{ at_ms, hook: 'event', session: 's1', message: 'the shop returned status 503' }],
}

export const pluginResources = {
  plugins: { plugins: [cards, refunds] },
  'plugins/card-filter': cards,
  'plugins/refunds': refunds,
}
