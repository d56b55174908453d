// The widget's preview states. The shop and its conversations are fictional.
import type { ChatState, MessageItem, TimelineItem, Upload } from '../../protocol/state.ts'
import type { Screen } from '../panel.tsx'
import { agent, conversation, ended, file, joined, message, prompt, site, state, waiting } from './fixtures.ts'

export interface PreviewState {
  chat: ChatState
  first?: Screen
  view?: 'open' | 'card'
}

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE
// Today at 14:00, so that screenshots look the same at any hour.
const afternoon = () => new Date().setHours(14, 0, 0, 0)
const alder = agent('Alder', 'a1')
const fern = agent('Fern', 'a2')
const xiaoman = agent('小满', 'a3')
const picture = new URL('./tent.svg', import.meta.url).href
const photo = file('tent with a cracked pole.jpg', 'image/jpeg', 482_130, {
  width: 424,
  height: 280,
  thumbnail: picture,
})
const isChinese = (locale: string) => locale.startsWith('zh')

const shop = (locale: string, more = {}) =>
  site({
    appearance: {
      name: 'Pinemoss',
      topics: {
        en: ['Where is my order?', 'Returns and repairs', 'Which tent fits me?'],
        'zh-CN': ['我的订单到哪里了？', '退换与维修', '哪款帐篷适合我？'],
      },
      privacy_url: 'https://shop.example/privacy',
    },
    teams: [{ team: 't1', name: localize(locale, 'Returns and repairs', '退换与维修') }],
    agents: [alder, isChinese(locale) ? agent('小禾', 'a2') : fern, xiaoman],
    replyMinutes: 2,
    ...more,
  })

/** Builds the state of a conversation with these items. */
function conversationState(
  locale: string,
  items: TimelineItem[],
  more: Partial<ChatState> = {},
  conversationFields: Partial<ChatState['conversation'] & object> = {},
): PreviewState {
  const newest = conversation(items, { agent: isChinese(locale) ? xiaoman : fern, team: 't1', ...conversationFields })
  return {
    chat: state({
      site: shop(locale),
      items,
      conversation: newest,
      conversations: [newest],
      isAgentOnline: true,
      ...more,
    }),
    first: { name: 'talk', shown: 'newest' },
  }
}

const localize = (locale: string, english: string, chinese: string) => (isChinese(locale) ? chinese : english)
const upload = (name: string, more: Partial<Upload>): Upload => ({
  key: name,
  name,
  bytes: 2_400_000,
  progress: 0.62,
  state: 'uploading',
  failure: null,
  file: null,
  ...more,
})

const shopBot = (locale: string) => ({ id: 'b1', name: localize(locale, 'Pinemoss assistant', '松苔小助手') })
const returnsAnswer = (locale: string) =>
  localize(
    locale,
    'You can return anything within **30 days**:\n\n1. Open [your orders](https://shop.example/orders).\n2. Print the label and add the code `RETURN30`.\n\nQuestions? [Email us](mailto:help@shop.example).',
    '签收后 **30 天**内可以退货：\n\n1. 打开[我的订单](https://shop.example/orders)。\n2. 打印面单，并填写代码 `RETURN30`。\n\n还有疑问？请[发邮件给我们](mailto:help@shop.example)。',
  )

/** A conversation in which a bot has answered one question, followed by `items`. */
function withBot(
  locale: string,
  items: () => TimelineItem[],
  more: Partial<ChatState> = {},
  conversationFields: Parameters<typeof conversationState>[3] = {},
): PreviewState {
  const bot = shopBot(locale)
  const first = [
    message('visitor', localize(locale, 'How do I return something?', '怎么退货？'), afternoon()),
    message('system', returnsAnswer(locale), afternoon(), { bot }),
  ]
  return conversationState(locale, [...first, ...items()], more, {
    state: 'bot',
    bot,
    agent: null,
    team: null,
    ...conversationFields,
  })
}

const unknownQuestion = (locale: string) =>
  message('visitor', localize(locale, 'And a tent that I have used?', '用过的帐篷呢？'), afternoon() + MINUTE)

export const states: Record<string, (locale: string) => PreviewState> = {
  loading: () => ({ chat: state({ site: site({ isLoaded: false }) }) }),

  home(locale) {
    const last = conversation(
      [
        message(
          'agent',
          localize(locale, 'The green one is back in stock from Monday on', '绿色款周一起恢复供货'),
          Date.now() - DAY,
        ),
      ],
      {
        agent: isChinese(locale) ? xiaoman : fern,
        state: 'ended',
      },
    )
    return {
      chat: state({ site: shop(locale), conversation: last, conversations: [last], unread: 1 }),
      first: { name: 'home' },
    }
  },

  'home-bare': () => ({ chat: state() }),

  'home-closed': locale => ({
    chat: state({ site: shop(locale, { isOpen: false, opens: afternoon() + 19 * 60 * MINUTE }) }),
  }),

  'pre-chat'(locale) {
    const appearance = {
      ...shop(locale).appearance,
      fields: [
        { name: 'name', required: true },
        { name: 'email', required: true },
      ],
    }
    const teams = [
      localize(locale, 'Order', '订单'),
      localize(locale, 'Returns and repairs', '退换与维修'),
      localize(locale, 'Advice', '选购建议'),
    ]
    return {
      chat: state({
        site: shop(locale, { appearance, teams: teams.map(name => ({ team: name, name })), canChooseTeam: true }),
        draft: localize(
          locale,
          'One pole of my tent arrived cracked. Can I get just the pole?',
          '我的帐篷有一根杆子到货时就裂了，可以只换杆子吗？',
        ),
      }),
      first: { name: 'write' },
    }
  },

  'custom-fields'(locale) {
    const appearance = {
      ...shop(locale).appearance,
      fields: [
        { name: 'mobile', type: 'phone', label: { en: 'Mobile', 'zh-CN': '手机号' } },
        { name: 'size', type: 'select', required: true, options: [{ value: 'S' }, { value: 'M' }] },
        { name: 'address', type: 'textarea' },
      ] as const,
    }
    return { chat: state({ site: shop(locale, { appearance }) }), first: { name: 'write' } }
  },

  'home-away': locale => ({
    chat: state({
      site: shop(locale, {
        isAvailable: false,
        emailsReplies: true,
        appearance: { name: 'Pinemoss', logo: picture, hide_branding: true },
      }),
    }),
  }),

  'waiting-away': locale =>
    conversationState(
      locale,
      [message('visitor', localize(locale, 'Is anyone there?', '有人在吗？'), afternoon())],
      {
        site: shop(locale, { isAvailable: false, emailsReplies: true }),
        queue: { position: 1, waitMs: null, opens: null },
      },
      { state: 'waiting', agent: null },
    ),

  'new-teams'(locale) {
    const teams = [localize(locale, 'Orders', '订单'), localize(locale, 'Advice', '选购建议')].map(name => ({
      team: name,
      name,
    }))
    return {
      chat: state({ site: shop(locale, { teams, canChooseTeam: true }) }),
      first: { name: 'talk', shown: 'newest' },
    }
  },

  preview: locale => ({
    ...conversationState(
      locale,
      [message('agent', localize(locale, 'It ships **today**.', '**今天**发货。'), afternoon(), { agent: fern })],
      {
        unread: 1,
      },
    ),
    view: 'card',
  }),

  closed: locale => ({
    chat: state({ site: shop(locale, { isOpen: false, opens: afternoon() + 19 * 60 * MINUTE }) }),
    first: { name: 'write' },
  }),

  'new-conversation': locale => ({ chat: state({ site: shop(locale) }), first: { name: 'talk', shown: 'newest' } }),

  conversation(locale) {
    const at = afternoon()
    const by: Partial<MessageItem> = { agent: isChinese(locale) ? xiaoman : fern }
    const manual = file(
      localize(locale, 'Ridgeline 2 – poles and how to change them.pdf', 'Ridgeline 2 帐篷杆更换说明.pdf'),
      'application/pdf',
      1_234_567,
    )
    return conversationState(
      locale,
      [
        message('visitor', '', at, { files: [photo], delivery: 'read' }),
        message(
          'visitor',
          localize(
            locale,
            'One pole of my tent arrived cracked. Can I get just the pole?',
            '有一根杆子到货时就裂了，可以只换杆子吗？',
          ),
          at + MINUTE,
          { delivery: 'read' },
        ),
        message(
          'agent',
          localize(
            locale,
            'Oh no, sorry about that! Yes, a single pole is no problem.',
            '非常抱歉！单独更换一根没有问题。',
          ),
          at + 2 * MINUTE,
          by,
        ),
        message('agent', '', at + 3 * MINUTE, {
          ...by,
          files: [manual],
          choices: [
            localize(locale, 'Send a new pole', '寄一根新的'),
            localize(locale, "I'd rather return it", '我想退货'),
          ],
        }),
      ],
      { typing: by.agent ?? null },
    )
  },

  choices(locale) {
    const at = afternoon()
    const sizes = [localize(locale, 'For two', '双人'), localize(locale, 'For three', '三人')]
    const size = message('system', localize(locale, 'Which size do you take?', '您要哪个尺寸？'), at, {
      choices: sizes,
    })
    return conversationState(
      locale,
      [
        size,
        message('visitor', sizes[0] ?? '', at + MINUTE, { replyTo: size.seq, delivery: 'read' }),
        message(
          'system',
          localize(locale, 'Ridgeline 2: 1.9 kg, two doors, in stock', 'Ridgeline 2：1.9 公斤，双门，有现货'),
          at + 2 * MINUTE,
          { files: [photo] },
        ),
        message('system', localize(locale, 'Which colour?', '哪个颜色？'), at + 2 * MINUTE, {
          choices: [
            localize(locale, 'Moss', '苔绿'),
            localize(locale, 'Sand', '沙色'),
            localize(locale, 'I would like to see all colours first', '我想先看看所有颜色'),
          ],
        }),
      ],
      {},
      { state: 'waiting', agent: null },
    )
  },

  bot: locale => withBot(locale, () => []),

  'bot-choices': locale =>
    withBot(locale, () => [
      unknownQuestion(locale),
      message('system', localize(locale, 'Did you mean one of these?', '您想问的是这些吗？'), afternoon() + MINUTE, {
        bot: shopBot(locale),
        choices: isChinese(locale)
          ? ['保修政策', '帐篷维修', '转人工']
          : ['Warranty', 'Tent repairs', 'Talk to a person'],
      }),
    ]),

  'bot-typing': locale =>
    withBot(locale, () => [unknownQuestion(locale)], { botDraft: { bot: shopBot(locale), text: '' } }),

  'bot-streaming'(locale) {
    const text = localize(
      locale,
      'See [our policy](https://shop.example/returns): a used tent is **covered for two',
      '请看[退货政策](https://shop.example/returns)：用过的帐篷**享有两年',
    )
    return withBot(locale, () => [unknownQuestion(locale)], { botDraft: { bot: shopBot(locale), text } })
  },

  'bot-handed-off': locale =>
    withBot(
      locale,
      () => [unknownQuestion(locale), waiting(afternoon() + MINUTE)],
      { queue: { position: 2, waitMs: 2 * MINUTE, opens: null } },
      { state: 'waiting', bot: undefined },
    ),

  'bot-ended': locale => withBot(locale, () => [ended('system', afternoon() + 15 * MINUTE)], {}, { state: 'ended' }),

  reactions(locale) {
    const at = Date.now() - 4 * MINUTE
    const by: Partial<MessageItem> = { agent: isChinese(locale) ? xiaoman : fern }
    const question = message('agent', localize(locale, 'Which colour?', '哪个颜色？'), at - DAY, by)
    const cheer = message('agent', '🎉', at + 2 * MINUTE, {
      ...by,
      reactions: [{ emoji: '❤️', isMine: true, isTheirs: false }],
    })
    return conversationState(
      locale,
      [
        question,
        message(
          'visitor',
          localize(
            locale,
            'The green one, as on https://shop.example/tents/ridgeline (the second picture).',
            '绿色的，见 https://shop.example/tents/ridgeline（第二张图）。',
          ),
          at,
          {
            replyTo: question.seq,
            isEdited: true,
            reactions: [{ emoji: '👍', isMine: false, isTheirs: true }],
          },
        ),
        message('visitor', '', at + MINUTE, { isRecalled: true }),
        joined(by.agent ?? fern, at + MINUTE),
        cheer,
        message('visitor', localize(locale, 'Thanks!', '谢谢！'), at + 3 * MINUTE, {
          delivery: 'failed',
          failure: 'refused',
        }),
      ],
      { unread: 1, firstUnread: cheer.seq, draft: localize(locale, 'One more thing', '还有一件事') },
    )
  },

  waiting(locale) {
    const at = afternoon()
    return conversationState(
      locale,
      [
        message(
          'visitor',
          localize(locale, 'Hi! One pole of my tent arrived cracked.', '你好！我的帐篷有一根杆子裂了。'),
          at,
        ),
        message('visitor', localize(locale, 'Can I get just the pole?', '可以只换杆子吗？'), at + MINUTE),
      ],
      {
        queue: { position: 3, waitMs: 2 * MINUTE, opens: null },
        uploads: [upload('IMG_2041 pole from the side.jpg', {})],
        draft: localize(locale, 'Here it is from the side', '这是侧面的照片'),
      },
      { state: 'waiting', agent: null },
    )
  },

  unavailable: locale =>
    conversationState(
      locale,
      [message('visitor', localize(locale, 'Is anyone there?', '有人在吗？'), afternoon(), { delivery: 'sending' })],
      { connection: 'offline', isUnavailable: true },
      { state: 'waiting', agent: null },
    ),

  'waiting-closed': locale =>
    conversationState(
      locale,
      [message('visitor', localize(locale, 'Can I get just the pole?', '可以只换杆子吗？'), afternoon())],
      {
        site: shop(locale, { isOpen: false }),
        queue: { position: 1, waitMs: null, opens: afternoon() + 19 * 60 * MINUTE },
      },
      { state: 'waiting', agent: null },
    ),

  ended(locale) {
    const at = afternoon()
    const who = isChinese(locale) ? xiaoman : fern
    return conversationState(
      locale,
      [
        message('visitor', localize(locale, 'A new pole, please!', '换一根新的，谢谢！'), at, { delivery: 'read' }),
        message(
          'agent',
          localize(
            locale,
            'The pole leaves today and should be with you on Thursday. Have a good trip!',
            '今天寄出，预计周四送达。旅途愉快！',
          ),
          at + 2 * MINUTE,
          { agent: who },
        ),
        ended('agent', at + 3 * MINUTE, who),
      ],
      { canRate: true },
      { state: 'ended' },
    )
  },

  rated(locale) {
    const shown = states.ended?.(locale) as PreviewState
    const rated = shown.chat.conversation && { ...shown.chat.conversation, rating: { score: 4, comment: '' } }
    return { ...shown, chat: { ...shown.chat, conversation: rated, conversations: rated ? [rated] : [] } }
  },

  offline(locale) {
    const at = afternoon()
    const who: Partial<MessageItem> = { agent: isChinese(locale) ? xiaoman : fern }
    return conversationState(
      locale,
      [
        message(
          'visitor',
          localize(
            locale,
            'Hello, one pole of my Ridgeline 2 arrived cracked. Can I get just the pole?',
            '你好，我买的 Ridgeline 2 帐篷有一根杆子到货时就裂了，可以只换杆子吗？',
          ),
          at,
          { delivery: 'read' },
        ),
        message(
          'agent',
          localize(locale, 'Sorry about that! A single pole is no problem.', '非常抱歉！单独更换一根没有问题。'),
          at + MINUTE,
          who,
        ),
        message(
          'agent',
          localize(
            locale,
            'Could you send a photo of the crack? It leaves today.',
            '麻烦您发一张裂口的照片，我今天就安排寄出，预计 3 天内送达。',
          ),
          at + MINUTE,
          who,
        ),
        message('visitor', localize(locale, 'Sure, one moment.', '好的，稍等，我拍一下。'), at + 2 * MINUTE, {
          delivery: 'sending',
          seq: null,
        }),
        message('visitor', localize(locale, 'The order is 10-2418', '订单号是 10-2418'), at + 2 * MINUTE, {
          delivery: 'sending',
          seq: null,
        }),
      ],
      { connection: 'offline' },
    )
  },

  file(locale) {
    const who = agent('Oleandra-Maximiliana van der Moos', 'a6')
    return conversationState(
      locale,
      [
        message(
          'agent',
          localize(locale, 'Could you show me the tag inside the door?', '能给我看看门内侧的标签吗？'),
          afternoon(),
          { agent: who },
        ),
      ],
      {
        uploads: [
          upload('tent unboxing 4K.mov', {
            bytes: 214_000_000,
            bytesMax: 25 << 20,
            state: 'failed',
            failure: 'too_large',
          }),
        ],
      },
      { agent: who },
    )
  },

  earlier(locale) {
    const chats = [9, 4, 1].map((days, at) =>
      conversation([message('agent', localize(locale, 'Have a good trip!', '旅途愉快！'), Date.now() - days * DAY)], {
        state: 'ended',
        agent: [alder, fern, xiaoman][at] ?? null,
      }),
    )
    return {
      chat: state({ site: shop(locale), conversations: chats, conversation: chats[2] ?? null, hasEarlier: true }),
      first: { name: 'earlier' },
    }
  },

  articles: locale => ({ chat: state({ site: shop(locale) }), first: { name: 'articles' } }),

  card(locale) {
    const text = localize(
      locale,
      'Two people or three? I can tell you which size fits.',
      '两人还是三人？我可以告诉您哪个尺寸合适。',
    )
    return {
      chat: state({
        site: shop(locale),
        items: [prompt(text, Date.now(), { name: 'Alder' })],
        card: { key: 'c', kind: 'prompt', text, name: 'Alder', agent: null },
      }),
      view: 'card',
    }
  },
}
