// The labels of the settings in each section, so that users can search for a setting without knowing its section.
import type { AdminKey } from './words.ts'

/** A label. A setting inside a dialog is a pair: the label to search for, and the label on the page to scroll to. */
type Setting = AdminKey | readonly [AdminKey, AdminKey]

/** The settings of each section, by section ID. Other sections can be found only by their name. */
export const settingsIn: Readonly<Record<string, readonly Setting[]>> = {
  appearance: [
    'look.name',
    'look.logo',
    'look.color',
    'look.greeting',
    'look.topics',
    'look.ask_name',
    'look.ask_email',
    'look.suggestions',
    'look.agents',
    'look.branding',
    'field.add',
    'look.bubble',
    'look.corner',
    'look.offset_x',
    'look.offset_y',
    'look.teams',
    'look.privacy',
  ],
  install: ['put.origins'],
  link: ['link.qr'],
  channels: ['channels.one'],
  people: ['who.invite', ['csv.people', 'csv.import']],
  teams: [['team.new', 'team.one']],
  'sign-in': ['auth.require', 'auth.sso'],
  routing: [
    'route.title',
    'try.title',
    'hours.title',
    ['hours.zone', 'hours.title'],
    ['hours.holidays', 'hours.title'],
  ],
  sla: ['targets.first_response', 'targets.next_response', 'targets.warning', 'targets.business_hours'],
  bots: ['bots.one', 'test.title', 'accuracy.check', ['bots.threshold', 'accuracy.check']],
  'bots/knowledge': ['kb.one', ['kb.import', 'csv.import']],
  'bots/llms': ['llm.one', ['llm.assist', 'tab.llms'], ['llm.budget', 'tab.llms']],
  canned: [['csv.canned', 'csv.import']],
  plugins: ['plugins.one', ['plugins.filter', 'tab.plugins']],
  experiments: [['experiments.one', 'tab.experiments']],
  identity: ['id.required', 'id.keep'],
  mail: ['mail.on', 'mail.base_url', 'mail.sender', 'mail.missed', 'mail.forms_to', 'mail.test', 'mail.queue'],
  retention: ['keep.retention', 'keep.archive', 'keep.files', 'keep.idle', 'keep.max'],
}
