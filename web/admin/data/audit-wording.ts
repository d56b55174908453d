// Names the fields and choices in the audit log as the admin forms do.
import { splitTarget, type Wording } from '../../ui/audit/changes.ts'
import { parseTarget } from '../../ui/audit/sentence.ts'
import { withWords } from '../../ui/page-words.ts'
import { adminAutomationEn } from '../../ui/words/admin-automation-en.ts'
import { adminAutomationZhCN } from '../../ui/words/admin-automation-zh-CN.ts'
import { adminChannelsEn } from '../../ui/words/admin-channels-en.ts'
import { adminChannelsZhCN } from '../../ui/words/admin-channels-zh-CN.ts'
import { adminExperimentsEn } from '../../ui/words/admin-experiments-en.ts'
import { adminExperimentsZhCN } from '../../ui/words/admin-experiments-zh-CN.ts'
import { adminMailboxEn } from '../../ui/words/admin-mailbox-en.ts'
import { adminMailboxZhCN } from '../../ui/words/admin-mailbox-zh-CN.ts'
import { adminPluginsEn } from '../../ui/words/admin-plugins-en.ts'
import { adminPluginsZhCN } from '../../ui/words/admin-plugins-zh-CN.ts'
import { adminSignInEn } from '../../ui/words/admin-sign-in-en.ts'
import { adminSignInZhCN } from '../../ui/words/admin-sign-in-zh-CN.ts'
import { conditionsEn } from '../../ui/words/conditions-en.ts'
import { conditionsZhCN } from '../../ui/words/conditions-zh-CN.ts'
import { FIELDS } from '../channels/platforms.ts'
import { KINDS, PRIORITIES } from '../replies/step.ts'
import { formatSpan } from '../routing/routing.tsx'
import { DAYS, dayName } from '../routing/rules.ts'
import type { AdminKey } from '../words.ts'

const en = {
  ...adminAutomationEn,
  ...adminChannelsEn,
  ...adminExperimentsEn,
  ...adminMailboxEn,
  ...adminPluginsEn,
  ...adminSignInEn,
  ...conditionsEn,
}
const zhCN = {
  ...adminAutomationZhCN,
  ...adminChannelsZhCN,
  ...adminExperimentsZhCN,
  ...adminMailboxZhCN,
  ...adminPluginsZhCN,
  ...adminSignInZhCN,
  ...conditionsZhCN,
}
export const useFormWords = withWords<keyof typeof en, AdminKey>(en, zhCN)

type Words = ReturnType<typeof useFormWords>
type Key = Parameters<Words>[0]
/** Returns a value as its form shows it, or undefined if it is not known. */
type Format = (value: unknown, t: Words) => string | undefined
type Fields = Readonly<Record<string, Key | readonly [label: Key, format: Format]>>

const choice =
  (keys: Readonly<Record<string, Key>>): Format =>
  (value, t) => {
    const key = Object.entries(keys).find(([name]) => name === value)?.[1]
    return key && t(key)
  }
/** Maps names to the keys that end with them. */
const prefixed = <Prefix extends string, Name extends string>(prefix: Prefix, names: readonly Name[]) =>
  Object.fromEntries(names.map(name => [name, `${prefix}${name}`])) as Record<Name, `${Prefix}${Name}`>
const duration =
  (unitSeconds = 1): Format =>
  (value, t) => {
    if (typeof value !== 'number') return undefined
    return value === 0 ? t('routing.off') : formatSpan(value * unitSeconds, t)
  }
/** For a label that names another unit than the API's. */
const dividedBy =
  (divisor: number): Format =>
  value =>
    typeof value === 'number' ? String(Number((value / divisor).toFixed(4))) : undefined

interface Stretch {
  from: string
  to: string
}
const range = ({ from, to }: Stretch, t: Words) => t('hours.range', { from, to })
const weeklyHours: Format = (value, t) => {
  const day = DAYS.find(each => each === (value as { day?: string }).day)
  return day && `${dayName(day, t.locale)} ${range(value as Stretch, t)}`
}
const specialHours: Format = (value, t) => {
  const { date, open = [] } = value as { date?: string; open?: Stretch[] }
  return date && `${date} ${open.map(each => range(each, t)).join(' / ') || t('hours.closed')}`
}
const onOff = choice({ on: 'common.on', off: 'common.off' })
const botHours = choice(prefixed('bots.hours_', ['always', 'open', 'closed']))
const frequency = choice({ once: 'trigger.once_per_visitor', visit: 'trigger.once_per_visit' })
const channel = choice(
  prefixed('channel.', ['web', 'app', 'api', 'email', 'wechat', 'wecom', 'feishu', 'telegram', 'whatsapp']),
)
const event = choice(
  prefixed('automation.', [
    'visitor_started',
    'visitor_opened',
    'agent_opened',
    'visitor_message',
    'agent_message',
    'labeled',
    'rated',
    'resolved',
    'visitor_silent',
    'agent_silent',
    'sla_breached',
  ]),
)

const fact: Format = (value, t) => (`fact.${value}` in conditionsEn ? t(`fact.${value}` as Key) : undefined)

/** The fields that mean the same in every form. */
const COMMON: Fields = {
  base_url: 'channel_account.base_url',
  channel: ['reports.channel', channel],
  color: 'appearance.color',
  language: 'appearance.language',
  priority: 'routing.priority',
  role: ['teammate.role', choice(prefixed('role.', ['viewer', 'agent', 'supervisor', 'admin', 'owner']))],
  url: 'webhook.url',
  visibility: ['canned.visibility', choice(prefixed('visibility.', ['agents', 'bots', 'public']))],
  when: ['trigger.conditions', fact],
}
const STEPS: Fields = {
  ...prefixed('macro.', KINDS),
  priority: ['macro.priority', choice(prefixed('macro.priority_', PRIORITIES))],
  snooze: ['macro.snooze', duration()],
}

/** The fields of each form, by the first segment of its route. A nested field has the last part of its name. */
const FORMS: Readonly<Record<string, Fields>> = {
  agents: { name: 'profile.display_name' },
  appearance: {
    ...prefixed('appearance.', ['greeting', 'logo', 'offset_x', 'offset_y', 'suggestions', 'teams', 'topics']),
    corner: ['appearance.position', choice(prefixed('appearance.', ['left', 'right']))],
    fields: 'appearance.form_title',
    help_center: 'help_center.title',
    hide_agents: ['appearance.show_teammates', (value, t) => t(value ? 'common.off' : 'common.on')],
    hide_branding: ['appearance.branding', (value, t) => t(value ? 'common.off' : 'common.on')],
    label: 'appearance.bubble',
    origins: 'install.origins',
    privacy_url: 'appearance.privacy',
    typing_preview: 'appearance.typing_preview',
  },
  attributes: {
    options: 'attribute.options',
    title: 'attribute.display_name',
    type: ['attribute.type', choice(prefixed('attribute.', ['text', 'number', 'boolean', 'date', 'choice']))],
  },
  automations: {
    ...STEPS,
    ...prefixed('automation.', ['include_existing', 'order']),
    after_s: ['automation.after', duration()],
    trigger: ['automation.when', event],
  },
  'bot-actions': prefixed('http_action.', ['body', 'headers', 'method', 'url']),
  bots: {
    ...prefixed('bots.', ['answer_s', 'entities', 'feedback', 'knowledge', 'menu', 'patterns', 'phrases']),
    ...prefixed('bots.', ['sentiment', 'source_links', 'suggestions', 'team', 'texts']),
    allow_unsourced: 'llm.unsourced',
    cooldown_s: ['bots.cooldown_min', dividedBy(60)],
    display_name: 'common.name',
    hours: ['bots.hours', botHours],
    idle_s: ['bots.idle_min', dividedBy(60)],
    instructions: 'llm.instructions',
    llm: 'llm.choose',
    llm_decides: 'llm.decides',
    plugins: 'tab.plugins',
    threshold: 'bots.threshold',
    webhook: 'bots.custom',
  },
  canned: { team: 'canned.visibility' },
  'channel-accounts': {
    ...prefixed(
      'credential.',
      Object.values(FIELDS).flatMap(fields => fields.map(({ name }) => name)),
    ),
    ...prefixed('mailbox.', ['sender_name', 'signature']),
    acknowledgment: ['mailbox.acknowledgment', onOff],
    folders: ['mailbox.folders', onOff],
    link_users: ['channel_account.link_users', onOff],
    oauth: ['mailbox.method', choice(prefixed('mailbox.method.', ['google', 'microsoft', 'microsoft_app']))],
    quoting: ['mailbox.quoting', onOff],
    since_ms: [
      'backlog.since',
      (value, t) => (typeof value === 'number' ? new Date(value).toLocaleDateString(t.locale) : undefined),
    ],
    subject: 'mailbox.senders_test',
    away_text: 'channel_account.away',
    display_name: 'channel_account.name',
    handoff_text: 'channel_account.handoff',
    menu: 'wechat_menu.title',
    platform: ['channel_account.platform', channel],
    rating_text: 'channel_account.rating',
    use_proxy: 'channel_account.proxy',
    welcome_text: 'channel_account.welcome',
  },
  connectors: {
    ...prefixed('llm.', ['assist', 'extra', 'key', 'mask', 'model']),
    format: ['llm.format', choice(prefixed('llm.', ['openai', 'dify', 'coze']))],
  },
  experiments: { goal: 'experiment.goal' },
  keys: { expires_in_s: ['api_key.expiration', duration()] },
  'knowledge-sources': {
    ...prefixed('sources.', ['discover', 'headings', 'prefixes', 'robots', 'url']),
    refresh_h: 'sources.hours',
  },
  labels: { about: 'labels.description_field' },
  macros: STEPS,
  mail: {
    ...prefixed('mail.', ['base_url', 'forms_to', 'mailbox', 'sender']),
    missed_after_s: ['mail.missed', duration()],
  },
  plugins: {
    ...prefixed('plugin.', ['config', 'events', 'hosts', 'secrets']),
    on_filter_error: ['plugin.on_error', choice(prefixed('plugin.', ['pass', 'reject']))],
  },
  rules: {
    absence_days: ['routing.absence_days', duration(86_400)],
    capacity: 'routing.ticket_capacity',
    days: ['hours.holidays', specialHours],
    email_requeue_s: ['routing.email_requeue_s', duration()],
    messaging_requeue_s: ['routing.messaging_requeue_s', duration()],
    requeue_s: ['routing.requeue_time', duration()],
    routes: 'routing.title',
    sticky_s: ['routing.sticky_time', duration()],
    week: ['hours.title', weeklyHours],
    zone: 'hours.time_zone',
  },
  seats: { capacity: 'teammate.capacity', channels: 'teammate.channel_limits' },
  settings: {
    ...prefixed('retention.', ['expire_conversation_attributes', 'expire_empty_sessions']),
    ...prefixed('retention.', ['expire_form_answers', 'expire_inactive_customers']),
    archive_after_days: 'retention.archive_after',
    archive_files_after_hours: 'retention.archive_files_after',
    file_mib_max: 'retention.file_size',
    identity: ['identity.required', choice({ optional: 'common.off', required: 'common.on' })],
    identity_keys: 'identity.title',
    keep_logins_of_removed_keys: 'identity.keep_signed_in',
    login_idle_days: 'retention.idle_timeout',
    login_max_days: 'retention.session_lifetime',
    retention_days: 'retention.erase_after',
  },
  'sign-in': {
    ...prefixed('auth.', ['client_id', 'create_agents_for', 'issuer', 'label', 'public_url', 'required', 'sso']),
    client_secret: 'auth.secret',
  },
  sla: {
    ...prefixed('sla_targets.', ['business_hours', 'channels', 'teams']),
    first_response_seconds: ['sla_targets.first_response', duration()],
    next_response_seconds: ['sla_targets.next_response', duration()],
    warning_percent: 'sla_targets.warning',
  },
  teams: { helps: 'team.takes_overflow', shares: 'team.receives_unrouted' },
  triggers: {
    ...prefixed('trigger.', ['team', 'text']),
    again: ['trigger.frequency', frequency],
    days: 'trigger.days_count',
    speaks_as: 'trigger.sender_name',
  },
  webhooks: {
    details: 'webhook.details',
    give_up_s: ['webhook.retry_period', dividedBy(3600)],
    kinds: 'webhook.events',
  },
}

/** What the node reports about an account, or derives from its settings. */
const ACCOUNT_STATUS =
  /^(authorize_url|backlog(?!\.since_ms)|callback_path|error|failures|fields\.threading|folders|left_out|left_out_dropped|received_ms|refused_callbacks|sender_test(?!\.subject))(\.|$)/
/** The node turns these on for a new mailbox. */
const MAILBOX_DEFAULTS = ['fields.acknowledgment', 'fields.folders', 'fields.quoting']

function isSetByNode(field: string, target: string): boolean {
  const { changes } = splitTarget(target)
  // Only `secrets` shows that one was removed, but a new one is logged twice.
  if (field === 'secrets') return 'credentials' in changes
  const isNew = changes.platform?.[0] === null
  return ACCOUNT_STATUS.test(field) || (isNew && MAILBOX_DEFAULTS.includes(field) && changes[field]?.[1] === 'on')
}

/** The words of the form that sends the request in `target`. */
export function wordingOf(target: string, t: Words): Wording {
  const form = parseTarget(target)?.pattern[0] ?? ''
  const fields = new Map(Object.entries({ ...COMMON, ...FORMS[form] }))
  return field => {
    if (form === 'channel-accounts' && isSetByNode(field, target)) return null
    const [, step, name = field] = /^actions\.(\d+)\.(\w+)$/.exec(field) ?? []
    // The texts of the widget have a language as their last part, as in `greeting.en`.
    const [, text, language] = /^(greeting|label)\.(.+)$/.exec(field) ?? []
    const known = fields.get(text ?? name.split('.').at(-1) ?? '')
    if (!known) return undefined
    const [key, format] = typeof known === 'string' ? [known] : known
    const detail = step ? `${t('macro.step')} ${step}` : language
    return { label: detail ? `${t(key)} (${detail})` : t(key), format: value => format?.(value, t) }
  }
}
