// Defines each preview state of the console as a site's data and the agent's actions.
import type { OnlineView, Role } from '../../api/types.ts'
import { eligibleFor, runBulk } from '../bulk/runner.ts'
import type { Screen } from '../screen.ts'
import { BOT, type FakeSite, minutes } from '../testing/fake-site.ts'
import { channelStates } from './channel-states.ts'
import { ticketStates } from './ticket-states.ts'

export interface State {
  site(site: FakeSite): void
  act?(screen: Screen, site: FakeSite): void | Promise<void>
}

const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

function people(site: FakeSite) {
  const names = ['Fern', 'Alder', '小满', 'Sorrel', 'Thistle']
  site.people = names.map((name, at) => ({ agent: `a${at + 1}`, name, role: 'agent', suspended: false }))
  const seat = { reachable: true, offered: 0, capacity: 6, teams: [] }
  site.desk = {
    ...site.desk,
    teams: [
      { team: 't1', name: 'Returns and repairs' },
      { team: 't2', name: 'Advice' },
      { team: 't3', name: '中文客服' },
    ],
    seats: [
      { ...seat, agent: 'a1', state: 'online', open: 0 },
      { ...seat, agent: 'a2', state: 'online', open: 2 },
      { ...seat, agent: 'a3', state: 'busy', open: 4 },
      { ...seat, agent: 'a4', state: 'online', open: 6 },
      { ...seat, agent: 'a5', state: 'away', open: 0 },
    ],
  }
  site.views = [
    { name: '退款_this_week', filters: { q: '退款' }, mine: true },
    { name: 'Rated_1_or_2', filters: { rating_min: 1, rating_max: 2 }, mine: false },
  ]
  site.labels = [
    { label: 'refund', color: '#b42318', about: 'Money goes back' },
    { label: 'repair', color: '#3d6fb5', about: 'For the workshop' },
  ]
  site.canned = [
    {
      shortcut: 'pole',
      text: 'Thank you! The new pole leaves today and should be with you in 3 days.',
      team: 't1',
      mine: false,
    },
    { shortcut: 'postage', text: 'We pay for sending it back: here is your label.', team: null, mine: false },
    { shortcut: 'policy-zh', text: '签收后 30 天内可以免费退换，运费由我们承担。', team: null, mine: true },
  ]
  site.macros = [
    { name: 'solved', actions: [{ say: 'Thank you and goodbye!' }, { label: 'done' }, { close: 'solved' }] },
  ]
  site.attributes = [
    { whose: 'visitor', name: 'plan', type: 'choice', title: 'Plan', options: ['Trail club', 'Free'] },
    { whose: 'conversation', name: 'order', type: 'text', title: 'Order', options: [] },
  ]
}

export const online = (session: string, more: Partial<OnlineView> = {}): OnlineView => ({
  session,
  visitor: `v-${session}`,
  identified: true,
  since_ms: Date.now() - minutes(12),
  visit: {
    trail: [
      { url: 'https://shop.example/tents', title: 'Tents', at_ms: Date.now() - minutes(11) },
      {
        url: 'https://shop.example/repairs',
        title: 'Repairs and spare parts, what we can do for you',
        at_ms: Date.now() - minutes(6),
      },
      { url: 'https://shop.example/tents/2', title: 'Ridgeline 2 tent', at_ms: Date.now() - minutes(2) },
    ],
    referrer: 'https://search.example/',
    visits: 3,
  },
  browser: 'Firefox',
  system: 'Android',
  device: 'smartphone',
  country: 'NO',
  city: 'Trondheim',
  ...more,
})

/** Fills the site with the conversations of a typical morning. */
function fillTypicalSite(site: FakeSite) {
  people(site)
  const wren = site.add(
    'wren',
    { name: 'Wren Fennimore', email: 'wren@mail.example', language: 'en' },
    {
      identified: true,
      labels: ['vip', 'repair'],
      attributes: { visitor: { plan: 'Trail club' }, conversation: { order: '10-2418' } },
    },
  )
  site.visitor('wren', 'Which backpack for 60 litres?', minutes(60 * 24 * 39))
  site.assign('wren', 'a2', minutes(60 * 24 * 39 - 1))
  site.agent('wren', 'The Fell 60 has most friends.', minutes(60 * 24 * 39 - 2), 'a2')
  site.append('wren', { kind: 'closed', by: { kind: 'agent', id: 'a2' } }, minutes(60 * 24 * 39 - 5))
  site.visitor('wren', 'One pole of my tent arrived cracked. Can I get just the pole?', minutes(5))
  site.assign('wren', 'a2', minutes(4.5))
  site.append(
    'wren',
    {
      kind: 'note',
      from: { kind: 'agent', id: 'a2' },
      text: '@Fern second cracked pole from this batch. We have 14 spare ones on shelf C.',
      mentions: ['a1'],
    },
    minutes(4),
  )
  site.assign('wren', 'a1', minutes(4))
  site.agent(
    'wren',
    'Oh no, sorry about that! Yes, a single pole is no problem. Could you send me a photo of the crack?',
    minutes(3),
  )
  site.visitor('wren', 'Here it is from the side', 20_000)
  wren.view = { ...wren.view, visitor_cursor: { received: 11, read: 9 } }

  const others = [
    ['4f1c', {}, ['Hi!', 'Do you ship to Norway, and who pays the customs?'], 4],
    ['ayou', { name: '阿柚' }, ['发票抬头可以改成公司名称吗'], 1.2],
  ] as const
  for (const [session, facts, texts, ago] of others) {
    site.add(session, facts)
    for (const text of texts) site.visitor(session, text, minutes(ago))
    site.assign(session, 'a1', minutes(ago))
  }
  const answered = [
    ['olea', 'Oleandra-Maximiliana van der Moos', "I'll ask the workshop and come back to you", 25],
    ['bota', 'Bo Tamarack', "I'll check with the warehouse", 50],
  ] as const
  for (const [session, name, text, ago] of answered) {
    site.add(session, { name })
    site.visitor(session, 'Is there tracking for the parcel?', minutes(ago + 3))
    site.assign(session, 'a1', minutes(ago + 2))
    site.agent(session, text, minutes(ago))
  }
  const done = [
    ['juni', 'Juniper Marsh', 'Thanks, that was quick! 🙂', 70, 5],
    ['xiao', '小豆子', '好的，收到了，谢谢', 95, 0],
    ['otto', 'Ottoline Sedge', 'And when does it come?', 190, 2],
  ] as const
  for (const [session, name, text, ago, score] of done) {
    site.add(session, { name })
    site.visitor(session, text, minutes(ago))
    site.assign(session, 'a1', minutes(ago))
    site.append(session, { kind: 'closed', by: { kind: 'agent', id: 'a1' } }, minutes(ago - 1))
    const from = { kind: 'visitor', id: session } as const
    const comment = score > 4 ? 'Quick, and a real person' : 'Nobody could tell me when it comes'
    if (score) site.append(session, { kind: 'rated', from, conversation: 1, score, comment }, minutes(ago - 2))
  }
  const teams = { wren: 't1', '4f1c': 't1', olea: 't2', ayou: 't3' }
  for (const [session, team] of Object.entries(teams)) Object.assign(site.sessions.get(session) ?? {}, { team })
  for (let at = 0; at < 12; at++) {
    site.add(`wait${at}`).team = `t${1 + (at % 2)}`
    site.visitor(`wait${at}`, 'Is anybody there?', minutes(12 - at))
  }
  site.online = [online('wren'), online('4f1c', { identified: false, city: null }), online('ayou')]
  site.seat = { state: 'online', offers: [], mentions: [{ session: 'wren', seq: 7 }] }
}

function offered(site: FakeSite) {
  fillTypicalSite(site)
  site.add('qing', { name: '青团' }).team = 't1'
  site.visitor('qing', '你好，上周买的背包拉链坏了，可以换新的吗？订单号 10-2391', minutes(1))
  site.offer('qing', 30_000)
}

const supervised =
  (site: State['site'], role: Role = 'supervisor') =>
  (fake: FakeSite) => {
    site(fake)
    fake.people = fake.people.map(each => ({ ...each, role }))
  }

/** One conversation that a bot has, and one that it has handed off. */
function withBots(site: FakeSite) {
  fillTypicalSite(site)
  const answer =
    'You can return anything within **30 days**:\n\n1. Open [your orders](https://shop.example/orders).\n2. Print the label.'
  for (const [session, name] of [
    ['ivy', 'Ivy Larch'],
    ['rowan', 'Rowan Birch'],
  ] as const) {
    site.add(session, { name })
    site.visitor(session, 'How do I return something?')
    site.bot(session, answer, { step: 'knowledge', entries: ['Returns & exchanges'], confidence: 0.82 })
  }
  site.visitor('rowan', 'My tent from order 10-2418 leaks')
  site.append('rowan', {
    kind: 'attribute',
    by: { kind: 'system' },
    whose: 'conversation',
    name: 'order',
    value: '10-2418',
  })
  const entries = ['Warranty', 'Tent repairs']
  site.bot(
    'rowan',
    'Did you mean one of these?',
    { step: 'suggestions', entries },
    { choices: [...entries, 'Talk to a person'] },
  )
  const { seq } = site.visitor('rowan', 'No, I need a replacement before Friday')
  site.handOff('rowan', {
    handoff: 'low_confidence',
    question_seq: seq,
    steps: ['handoff_intent', 'entities', 'sentiment', 'knowledge', 'llm', 'fallback'],
  })
  site.botNote('rowan', 'The tent from order 10-2418 leaks. Rowan needs a replacement before Friday.')
}

function withEntries(site: FakeSite) {
  fillTypicalSite(site)
  site.entries = [
    {
      entry: 'Spare parts',
      answer: 'We send spare poles **free of charge**. [Order one](https://shop.example/parts).',
      score: 0.8,
      agents_only: false,
    },
    { entry: 'Warranty', answer: 'Every tent has a two-year warranty.', score: 0.4, agents_only: true },
    { entry: '帐篷维修', answer: '请把帐篷寄给我们，运费由我们承担。', score: 0.2, agents_only: false },
  ]
}

/** Simulates typing into a field. */
async function type(text: string, into = '.composer textarea') {
  const element = document.querySelector<HTMLTextAreaElement>(into)
  if (!element) return
  element.focus()
  element.value = text
  element.setSelectionRange(text.length, text.length)
  element.dispatchEvent(new Event('input', { bubbles: true }))
  await pause(100)
}

async function waitForElement(selector: string): Promise<HTMLElement> {
  for (;;) {
    const element = document.querySelector<HTMLElement>(selector)
    if (element) return element
    await pause(20)
  }
}

const onWren = (more?: (screen: Screen, site: FakeSite) => unknown): State => ({
  site: fillTypicalSite,
  async act(screen, site) {
    screen.select('wren')
    await pause(100)
    await more?.(screen, site)
  },
})

/** Starts an assist call with `start`, and sends `events` in response. */
const assisted = (start: (screen: Screen) => unknown, ...events: object[]): State => ({
  ...onWren(async (screen, site) => {
    await waitForElement('.assist-menu')
    await start(screen)
    while (events.length > 0 && !site.assist.isOpen) await pause(20)
    site.assist.send(...events)
  }),
  site(site) {
    fillTypicalSite(site)
    site.assist.isOn = true
  },
})
const draftReply = (screen: Screen) => screen.composer?.assist('draft')
const DRAFT = { text: 'Thanks for the photo! We will send you a new pole today, free of charge.' }
const SUMMARY = { text: 'A tent pole from order 10-2418 arrived cracked. Wren has sent a photo and wants a new pole.' }

async function translateMessage() {
  ;(await waitForElement('.message.they:last-child .message-menu > button')).click()
  ;(await waitForElement('.menu [role=menuitem]:last-child')).click()
}

const withDialog = (dialog: Parameters<Screen['open']>[0]) => onWren(screen => screen.open(dialog))
const list = (view: Parameters<Screen['openView']>[0]): State => ({
  site: fillTypicalSite,
  act: screen => screen.openView(view),
})

/** A supervisor has checked the whole list of open conversations. */
const checked = (more: (screen: Screen, site: FakeSite) => unknown): State => ({
  site: supervised(fillTypicalSite),
  async act(screen, site) {
    screen.openView('all')
    await waitForElement('.row-details')
    await screen.selection.selectAll()
    await more(screen, site)
  },
})

export const states: Record<string, State> = {
  ...channelStates,
  ...ticketStates,
  mine: { site: offered },
  conversation: {
    site: offered,
    async act(screen, site) {
      screen.select('wren')
      await pause(100)
      const from = { kind: 'visitor', id: 'v-wren' } as const
      const typing = { session: 'wren', from, on: true, draft: 'and do I have to send the old one b' }
      site.push({ typing })
      await type('/po')
    },
  },
  note: onWren(async screen => {
    screen.write('note')
    await pause(100)
    await type('@Al')
  }),
  macro: onWren(() => type('\\')),
  failed: onWren(async (screen, site) => {
    const stored = site.sessions.get('wren')
    screen.desk.conversation('wren').sendNote('On its way')
    await pause(50)
    site.isDown = true
    screen.desk.conversation('wren').sendMessage('This one waits for the network')
    if (stored) stored.view = { ...stored.view }
  }),
  palette: withDialog('palette'),
  'palette-found': onWren(async screen => {
    screen.open('palette')
    await pause(100)
    await type('wren', '.picker-search input')
    await pause(400)
  }),
  transfer: withDialog('transfer'),
  snooze: withDialog('snooze'),
  labels: withDialog('labels'),
  shortcuts: withDialog('shortcuts'),
  attributes: onWren(async () => {
    await pause(100)
    document.querySelector<HTMLElement>('.visitor-panel h3 button')?.click()
  }),
  profile: {
    site(site) {
      fillTypicalSite(site)
      site.profiles = [{ agent: 'a1', name: 'Fern', picture: null }]
      const at = Date.now() - minutes(60 * 30)
      site.logins = [
        {
          login: '1',
          device: 'Mozilla/5.0 (Android 15; Mobile) Firefox/140.0',
          created_ms: at,
          used_ms: at,
          current: false,
        },
        { login: '2', device: '', created_ms: at, used_ms: null, current: false },
        {
          login: '3',
          device: 'Mozilla/5.0 (X11; Linux) Chrome/140.0 Safari/537',
          created_ms: at,
          used_ms: at,
          current: true,
        },
      ]
    },
    async act(screen) {
      screen.open('account')
      await pause(100)
    },
  },
  undo: onWren(screen => screen.resolve()),
  waiting: list('waiting'),
  mentions: list('mentions'),
  snoozed: list('snoozed'),
  all: list('all'),
  visitors: list('visitors'),
  ratings: list('ratings'),
  saved: list('saved:Rated_1_or_2'),
  filter: list('filter:state=open&team=t1'),
  'filter-dialog': {
    site: fillTypicalSite,
    async act(screen) {
      screen.openView('filter:state=open')
      screen.open('filter')
    },
  },
  'save-view': {
    site: supervised(fillTypicalSite),
    act(screen) {
      screen.openView('filter:state=waiting&label=vip')
      screen.open('saveView')
    },
  },
  bulk: checked(() => waitForElement('.bulk')),
  'bulk-resolve': checked(screen => screen.open('bulkResolve')),
  'bulk-label': checked(screen => screen.open('bulkLabel')),
  'bulk-failed': checked((screen, site) => {
    const [resolved = '', ...others] = eligibleFor(screen, 'snooze')
    runBulk(screen, { kind: 'snooze', until: Date.now() + minutes(60) })
    // One failure is final, and two can be retried.
    site.append(resolved, { kind: 'closed' })
    site.unavailableSessions = others.slice(0, 2)
    return waitForElement('.bulk-failures')
  }),
  outage: {
    site(site) {
      fillTypicalSite(site)
      site.unavailableSessions = ['wait0', 'wait1']
    },
    act: screen => screen.openView('all'),
  },
  'search-results': list('filter:q=tracking'),
  queued: { site: fillTypicalSite, act: screen => screen.select('wait0') },
  closed: { site: fillTypicalSite, act: screen => screen.select('juni') },
  'assigned-to-teammate': {
    site(site) {
      supervised(fillTypicalSite)(site)
      site.visitor('4f2d', 'Great. And who pays the customs?', minutes(4))
      site.assign('4f2d', 'a5', minutes(3))
    },
    act: screen => screen.select('4f2d'),
  },
  bot: {
    site: withBots,
    act(screen) {
      screen.openView('bot')
      screen.select('ivy')
    },
  },
  'bot-streaming': {
    site(site) {
      supervised(withBots)(site)
      site.visitor('ivy', 'And a tent that I have used?')
    },
    async act(screen, site) {
      screen.select('ivy')
      await pause(100)
      const draft = 'See [our policy](https://shop.example/returns): a used tent is **covered for two'
      site.push({ typing: { session: 'ivy', from: { kind: 'system' }, bot: BOT, on: true, draft, offset: 0 } })
    },
  },
  suggested: { ...onWren(() => waitForElement('.suggested-replies')), site: withEntries },
  'suggested-inserted': {
    ...onWren(async () => (await waitForElement('.suggested-replies .option')).click()),
    site: withEntries,
  },
  assist: assisted(() => {}),
  'assist-menu': assisted(async () => {
    await type('new pole goes out today')
    ;(await waitForElement('.assist-menu > button')).click()
  }),
  'assist-streaming': assisted(draftReply, DRAFT),
  'assist-done': assisted(draftReply, DRAFT, { done: true, sources: ['Spare parts', 'Warranty'] }),
  'assist-failed': assisted(draftReply, { error: 'the daily token budget is used up' }),
  'assist-translated': assisted(translateMessage, { text: '这是从侧面拍的' }, { done: true }),
  'summary-streaming': assisted(screen => screen.open('transfer'), SUMMARY),
  'summary-done': assisted(screen => screen.open('transfer'), SUMMARY, { done: true }),
  'bot-empty': list('bot'),
  handoff: { site: supervised(withBots, 'admin'), act: screen => screen.select('rowan') },
  viewer: {
    site(site) {
      fillTypicalSite(site)
      site.people = site.people.map(each => ({ ...each, role: 'viewer' }))
    },
    act: screen => screen.select('bota'),
  },
  empty: { site: people },
  'empty-waiting': {
    site(site) {
      people(site)
      site.visitor('w1', 'Hello?', minutes(1))
    },
  },
  offline: onWren(async (_, site) => {
    site.disconnect(true)
    await pause(3400)
  }),
  missed: {
    site(site) {
      fillTypicalSite(site)
      site.visitor('qing', 'Hello?', minutes(1))
      site.offer('qing', 250)
    },
    act: async (_, site) => {
      await pause(100)
      site.updateSeat({ state: 'away', offers: [] })
    },
  },
  'not-found': { site: fillTypicalSite, act: screen => screen.select('nobody') },
  sidebar: onWren(screen => screen.showOverlay('side')),
  visitor: onWren(screen => screen.showOverlay('visitor')),
  'long-list': {
    site(site) {
      people(site)
      for (let at = 0; at < 10_000; at++) {
        const session = `m${at}`
        const view = { state: 'open', agent: 'a2', conversation: 1, head: 1 } as const
        const stored = site.add(session, { name: `Visitor number ${at}` }, view)
        const from = { kind: 'visitor', id: session } as const
        stored.events.push({
          session,
          seq: 1,
          ts: Date.now() - at * 1000,
          kind: 'message',
          from,
          text: `Message ${at}`,
        })
      }
    },
    act: async screen => {
      screen.openView('all')
      await pause(500)
    },
  },
}
