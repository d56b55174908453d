// The API responses of a fake site.
import { sample } from '../../ui/api-reference/sample.ts'
import { botReport, bots, connectors, firstQuestions, httpActions } from './fake-bots.ts'
import { channelAccounts } from './fake-channels.ts'
import { experimentResources } from './fake-experiments.ts'
import { facts } from './fake-facts.ts'
import { entries, reviewGroups } from './fake-knowledge.ts'
import { pluginResources } from './fake-plugins.ts'
import { sources } from './fake-sources.ts'

const person = (agent: string, name: string, role: string, more = {}) => ({
  agent,
  name: name.toLowerCase(),
  display_name: name,
  picture: null,
  role,
  suspended: false,
  ...more,
})
const seat = (agent: string, teams: string[], more = {}) => ({
  agent,
  state: 'online',
  open: 2,
  offered: 0,
  capacity: 6,
  teams,
  skills: [],
  channels: [],
  ...more,
})

const entry = (seq: number, phase: string, method: string, target: string, more = {}) => ({
  seq,
  ts_ms: Date.now() - (9 - seq) * 600_000,
  phase,
  begun: 0,
  status: 0,
  who: 'agent:a1',
  address: '203.0.113.7',
  method,
  target,
  ...more,
})

export const initialData = () => ({
  ...pluginResources,
  'end-to-end': { enabled: false, rotation_needed: false, keys: [], devices: [] },
  ...experimentResources,
  'channel-accounts': channelAccounts,
  'inbox/counts': { mailboxes: [{ mailbox: 'support', title: 'Customer care', open: 0, waiting: 0 }] },
  me: { site: 'pinemoss', agent: person('a1', 'Fern', 'owner'), key: null },
  agents: {
    agents: [
      person('a1', 'Fern', 'owner'),
      person('a2', 'Alder', 'admin'),
      person('a3', '小满', 'supervisor', { name: 'xiaoman' }),
      person('a4', 'Sorrel', 'agent'),
      person('a5', 'Thistle', 'agent', { suspended: true }),
    ],
    next: null,
  },
  desk: {
    site: 'site1',
    default_capacity: 6,
    teams: [
      { team: 't1', name: 'Returns and repairs', accept_s: 30, helps: false, shares: true },
      { team: 't2', name: 'Advice', accept_s: 0, helps: false, shares: true },
      { team: 't3', name: '中文客服', accept_s: 0, helps: true, shares: false },
    ],
    seats: [
      seat('a1', ['t1']),
      seat('a2', ['t1', 't2'], { skills: ['tents'] }),
      seat('a3', ['t3'], { skills: ['chinese', 'tents'] }),
      seat('a4', ['t1'], { state: 'away', open: 0 }),
    ],
    rules: {},
    queued: 3,
    aside: 0,
    closed_until_ms: null,
  },
  rules: {
    routes: [
      { when: [{ fact: 'language', is: ['zh'] }], team: 't3', skills: [], priority: 0 },
      {
        when: [
          { fact: 'page', contains: '/cart' },
          { fact: 'attribute.plan', is: ['Trail club'] },
        ],
        team: 't2',
        skills: [],
        priority: 10,
      },
      { when: [{ fact: 'page', contains: 'repair' }], team: 't1', skills: ['tents'], priority: 0 },
    ],
    sticky_s: 86_400,
    requeue_s: 180,
    ticket_limits: { capacity: 5, email_requeue_s: 14_400, messaging_requeue_s: 1800, absence_days: 4 },
    hours: {
      zone: 'Asia/Shanghai',
      week: [
        ...['mon', 'tue', 'wed', 'thu', 'fri'].map(day => ({ day, from: '09:00', to: '18:00' })),
        { day: 'sat', from: '10:00', to: '14:00' },
      ],
      days: [{ date: '2027-01-01', open: [] }],
    },
  },
  'rules/dry-run': {
    route: 2,
    teams: [
      { team: 't1', agent: 'a2', is_possible: true },
      { team: 't2', agent: null, is_possible: true },
      { team: 't3', agent: null, is_possible: false },
    ],
    closed_until_ms: null,
  },
  sla: {
    first_response_seconds: 120,
    next_response_seconds: 600,
    business_hours: true,
    warning_percent: 80,
    teams: [{ team: 't1', first_response_seconds: 3600, next_response_seconds: null }],
  },
  'agent-emails': { can_send: true, emails: [{ agent: 'a4', email: 'sorrel@pinemoss.example', can_reset: true }] },
  'sign-in': {
    require_second_factor: false,
    sso: {
      label: 'Okta',
      issuer: 'https://pinemoss.okta.example',
      client_id: 'everdesk',
      public_url: 'https://chat.pinemoss.example',
      create_agents_for: 'pinemoss.example',
      required: false,
    },
    trust_provider_second_factor: false,
    has_client_secret: false,
    with_second_factor: ['a1', 'a4'],
    with_sso: ['a2', 'a4'],
  },
  'appearance/pages': { pages: [{ url: 'https://shop.pinemoss.example/', at_ms: Date.now() - 4000 }] },
  'wechat-files': { files: [] },
  'openapi.json': { ...sample },
  webhooks: {
    webhooks: [
      {
        name: 'crm',
        url: 'https://crm.pinemoss.example/everdesk',
        kinds: ['message', 'closed'],
        give_up_s: 86_400,
        on: true,
      },
      { name: 'warehouse', url: 'https://stock.pinemoss.example/hooks/chat', kinds: [], give_up_s: 86_400, on: false },
    ],
  },
  'webhooks/crm': { behind: 12, dead: 2, lags: [{ why: 'the receiver answered 503' }] },
  'webhooks/warehouse': { behind: 0, dead: 0, lags: [] },
  'webhooks/crm/deliveries': {
    deliveries: [
      { event: 's3-7', session: 's3', kind: 'message', at_ms: Date.now() - 40_000, took_ms: 34, why: null },
      {
        event: 's1-4',
        session: 's1',
        kind: 'closed',
        at_ms: Date.now() - 90_000,
        took_ms: 212,
        why: 'the receiver answered 500',
      },
    ],
  },
  'webhooks/crm/dead': {
    letters: [
      {
        letter: 'g3-17',
        session: 's1',
        seq: 4,
        why: 'the receiver answered 500',
        at_ms: Date.now() - 7_200_000,
        replays: false,
      },
      {
        letter: 'g4-2',
        session: 's2',
        seq: 9,
        why: 'no answer within 15 s',
        at_ms: Date.now() - 3_600_000,
        replays: true,
      },
    ],
  },
  keys: {
    keys: [
      {
        name: 'crm',
        scopes: ['conversations:read', 'events:read', 'people:write'],
        created_ms: 1_790_000_000_000,
        expires_ms: null,
        expired: false,
      },
      {
        name: 'import',
        scopes: ['desk:write', 'webhooks:write'],
        created_ms: 1_780_000_000_000,
        expires_ms: 1_790_000_000_000,
        expired: true,
      },
    ],
  },
  mail: {
    on: true,
    missed_after_s: 600,
    mailbox: '',
    forms_to: 'help@pinemoss.example',
    form_after_s: 60,
    sender: '',
    base_url: 'https://chat.pinemoss.example',
    language: 'en',
    can_send: true,
    built_in: 'desk@pinemoss.example',
  },
  'mail/queue': {
    emails: [
      { session: 's1', number: 1, kind: 'missed', state: 'waits', due_ms: Date.now() + 60_000, tries: 0, why: '' },
      {
        session: 's2',
        number: 3,
        kind: 'form',
        state: 'dead',
        due_ms: Date.now(),
        tries: 9,
        why: '550 no such mailbox',
      },
    ],
    total: 2,
  },
  imports: {
    imports: [
      {
        source: 'chatwoot-1',
        at_ms: 1_700_000_000_000,
        messages: 900,
        messages_done: 300,
        finished: false,
        rejected_count: 1,
        rejected: [{ line: 12, cause: 'at_ms: is in the future' }],
      },
    ],
  },
  blocklist: {
    blocked: [
      { name: 'casino', word: 'casino' },
      { name: 'crawler', network: '192.0.2.0/24' },
    ],
  },
  audit: {
    head: { seq: 4 },
    cut: { seq: 0 },
    entries: [
      entry(1, 'begun', 'PUT', '/v1/teams/t2'),
      entry(2, 'done', 'PUT', '/v1/teams/t2', { begun: 1, status: 200 }),
      entry(3, 'refused', 'DELETE', '/v1/agents/a2', { who: 'agent:a4', status: 403 }),
      entry(4, 'told', 'POST', '/v1/agents/login', { who: 'agent:a2', status: 200 }),
    ],
  },
  storage: { used_bytes: 107_000_000, file_bytes: 81_000_000, quota_bytes: 100 << 20 },
  settings: {
    retention_days: 365,
    expire_conversation_attributes: false,
    expire_empty_sessions: false,
    expire_form_answers: false,
    expire_inactive_customers: false,
    archive_after_days: 0,
    archive_files_after_hours: null,
    file_mib_max: 25,
    login_idle_days: 30,
    login_max_days: 365,
    keep_logins_of_removed_keys: false,
    identity: 'optional',
    identity_keys: ['main'],
  },
  triggers: {
    triggers: [
      {
        name: 'Tent sizes',
        enabled: true,
        text: 'Not sure which size fits? Ask us, we sleep in them ourselves.',
        speaks_as: 'Fern',
        team: 't2',
        again: 'visit',
        priority: 1,
        when: [
          { fact: 'page', matches: ['https://shop.pinemoss.example/tents*'] },
          { fact: 'visit.page_s', at_least: 20 },
          { fact: 'online', is: ['true'] },
        ],
        spoken: 1204,
        answered: 96,
      },
      {
        name: 'Cart',
        enabled: false,
        text: 'Questions about postage?',
        again: 'once',
        priority: 0,
        when: [
          { fact: 'page', matches: ['*/cart'] },
          { fact: 'visit.page_s', at_least: 60 },
          {
            any: [
              { fact: 'visit.count', at_least: 2 },
              { fact: 'attribute.plan', is: ['Trail club'] },
              { fact: 'email', is_set: true },
            ],
          },
        ],
        spoken: 310,
        answered: 12,
      },
    ],
  },
  canned: {
    canned: [
      { shortcut: 'pole', text: 'Thank you! The new pole leaves today.', team: 't1', mine: false },
      { shortcut: 'postage', text: 'We pay for sending it back: here is your label.', team: null, mine: false },
      { shortcut: 'policy-zh', text: '签收后 30 天内可以免费退换，运费由我们承担。', team: 't3', mine: false },
    ],
  },
  automations: {
    automations: [
      {
        name: 'Tidy up',
        on: true,
        order: 0,
        trigger: 'visitor_silent',
        after_s: 259_200,
        include_existing: false,
        when: [{ fact: 'state', is: ['open', 'waiting_for_customer'] }],
        actions: [{ priority: 'normal' }, { close: 'No reply' }],
      },
    ],
  },
  macros: {
    macros: [
      { name: 'solved', actions: [{ say: 'Thank you and goodbye!' }, { label: 'done' }, { close: 'solved' }] },
      { name: 'To the workshop', actions: [{ label: 'repair' }, { transfer: { team: 't1' } }] },
    ],
  },
  labels: {
    labels: [
      { label: 'refund', color: '#b42318', about: 'Money goes back' },
      { label: 'repair', color: '#3d6fb5', about: 'For the workshop' },
    ],
  },
  bots: { bots },
  'bots/shop/questions': firstQuestions,
  connectors: { connectors },
  'bot-actions': { actions: httpActions },
  'knowledge-sources': { sources },
  'connectors/main/test': { ok: true, ms: 412, error: null },
  'connectors/trial/test': { ok: false, ms: 95, error: 'the endpoint returned 401: check the API key' },
  reviews: { groups: reviewGroups },
  'reports/bots': { ...botReport },
  knowledge: { entries },
  facts: { facts },
  attributes: {
    attributes: [
      { whose: 'visitor', name: 'plan', type: 'choice', title: 'Plan', options: ['Trail club', 'Free'] },
      { whose: 'conversation', name: 'order', type: 'text', title: 'Order', options: [] },
    ],
  },
  appearance: {
    name: 'pinemoss',
    color: '#a8431f',
    greeting: { en: 'Hello! What can we do for you?', 'zh-CN': '你好，有什么可以帮您？' },
    label: { en: 'Chat with us' },
    fields: [
      { name: 'email', required: true },
      { name: 'Topic', type: 'select', label: { en: 'Topic' }, options: [{ value: 'Returns' }, { value: 'Advice' }] },
    ],
    topics: {
      en: ['Where is my order?', 'Returns and repairs'],
      'zh-CN': ['我的订单到哪了？', '退换与维修'],
    },
  },
})
