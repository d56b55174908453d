// The labels of the settings in each section, so that users can search for a setting without knowing its section.
import type { AdminKey } from './words.ts'

/** A label. A setting inside a dialog is a pair: the label to search for, and the label on the page to scroll to. */
type Setting = AdminKey | readonly [AdminKey, AdminKey]

/** The settings of each section, by section ID. Other sections can be found by their name and keywords. */
export const settingsBySection: Readonly<Record<string, readonly Setting[]>> = {
  appearance: [
    'appearance.name',
    'appearance.logo',
    'appearance.color',
    'appearance.greeting',
    'appearance.topics',
    'appearance.ask_name',
    'appearance.ask_email',
    'appearance.suggestions',
    'help_center.title',
    'appearance.show_teammates',
    'appearance.branding',
    'field.add',
    'appearance.bubble',
    'appearance.position',
    'appearance.offset_x',
    'appearance.offset_y',
    'appearance.teams',
    'appearance.privacy',
  ],
  install: ['install.origins'],
  link: ['chat_link.qr', 'wechat_files.title'],
  channels: ['channels.new'],
  people: ['teammate.invite', ['csv.people', 'csv.import']],
  teams: [['team.new_title', 'team.new']],
  'sign-in': ['auth.require', 'auth.sso', 'retention.idle_timeout', 'retention.session_lifetime'],
  routing: ['routing_test.title', 'routing.ticket_capacity'],
  hours: [
    ['hours.time_zone', 'hours.title'],
    ['hours.holidays', 'hours.title'],
  ],
  sla: ['sla_targets.first_response', 'sla_targets.next_response', 'sla_targets.warning', 'sla_targets.business_hours'],
  bots: ['bots.new', 'bot_test.title', 'replay.open', 'accuracy.check', ['bots.threshold', 'accuracy.check']],
  'bots/knowledge': ['knowledge.new', ['knowledge.import', 'csv.import']],
  'bots/sources': ['sources.new'],
  'bots/actions': ['http_action.new'],
  'bots/llms': ['llm.new', ['llm.assist', 'tab.llms'], ['llm.budget', 'tab.llms']],
  canned: [['csv.canned', 'csv.import']],
  automations: ['automation.new'],
  plugins: ['plugins.new', ['plugins.filter', 'tab.plugins']],
  experiments: [['experiments.new', 'tab.experiments']],
  identity: ['identity.required', 'identity.keep_signed_in'],
  mail: [
    'setup.connect_mailbox',
    'mail.mailbox',
    'mail.missed',
    'mail.queue',
    'mail.base_url',
    'mail.sender',
    'mail.forms_to',
    'mail.test_to',
  ],
  retention: [
    'retention.erase_after',
    'retention.expire_empty_sessions',
    'retention.archive_after',
    'retention.archive_files_after',
    'retention.file_size',
  ],
}
