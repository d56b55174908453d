// The fictional people and conversations in the screenshots.

type Pair = [string, string]

export interface Email {
  name: string
  address: string
  subject: string
  text: string
}

const email = (name: string, address: string, subject: string, text: string): Email => ({
  name,
  address,
  subject,
  text,
})

const en = {
  locale: 'en-US',
  timeZone: 'Europe/London',
  owner: { username: 'ann', name: 'Ann' },
  agent: { username: 'ben', name: 'Ben' },
  first: ['How long does shipping take?', 'Hi! Order now and your parcel arrives on Thursday.'] as Pair,
  failover: ['Where is my order?', 'Let me check.', 'Your parcel arrives tomorrow.', 'Great, thank you!'] as [
    ...Pair,
    ...Pair,
  ],
  greeting: 'Hi there! Planning a trip?',
  topics: ['Where is my order?', 'Which tent is right for me?'],
  teams: { support: 'Support', wholesale: 'Wholesale' },
  canned: [
    ['returns', 'You can return any item within 30 days, free of charge.'],
    ['shipping', 'We ship within one business day, {{visitor.name|friend}}.'],
    ['repairs', 'Repairs are free for life. I can email you a shipping label.'],
  ] as [Pair, Pair, Pair],
  macro: { name: 'goodbye', reply: 'Glad I could help. Enjoy your trip!' },
  visitor: 'Maya Chen',
  chat: [
    'Hi! Will the Ridgeline 2 keep us dry in heavy rain?',
    'Hi Maya! Yes, it has taped seams and a full rain fly.',
    'Perfect. Can it get here before our trip on Friday?',
  ] as [...Pair, string],
  note: 'do we still have one in green?',
  label: 'pre-sales',
  advice: 'Offer a free replacement.',
  handover: 'This order has already shipped.',
  search: 'tent',
  customers: [
    ['Omar Haddad', 'The zipper on my tent is stuck.'],
    ['Lena Fischer', 'Can I change the address for order 1042?'],
    ['Tom Becker', 'Does the stove work with any gas canister?'],
    ['Sofia Rossi', 'How long does delivery take?'],
  ] as [Pair, Pair, Pair, Pair],
  ticket: {
    question: email(
      'Omar Haddad',
      'omar@home.example',
      'Broken tent pole',
      'A pole of my Ridgeline 2 has snapped. Can I get a new one?',
    ),
    others: [
      email('Lena Fischer', 'lena@home.example', 'Invoice for order 1042', 'Could you add my company to the invoice?'),
      email('Tom Becker', 'tom@club.example', 'Ten stoves for our club', 'Is there a discount for groups?'),
    ],
    forward: 'Do we have this pole in stock?',
    depot: email('Warehouse', 'depot@trade.example', 'Re: Broken tent pole', 'Yes, it ships today.'),
    reply: 'Hi Omar, a free replacement is on its way.',
  },
}

const zhCN: typeof en = {
  locale: 'zh-CN',
  timeZone: 'Asia/Shanghai',
  owner: { username: 'anna', name: '安娜' },
  agent: { username: 'xiaolin', name: '小林' },
  first: ['多久能发货？', '您好，现在下单，预计周四送达。'],
  failover: ['我的订单到哪里了？', '请稍等，我查一下。', '您的包裹明天送达。', '太好了，谢谢！'],
  greeting: '您好，准备去哪里露营？',
  topics: ['我的订单到哪里了？', '怎么挑选帐篷？'],
  teams: { support: '客服组', wholesale: '团购组' },
  canned: [
    ['tuihuo', '商品签收后 30 天内可以免费退货。'],
    ['fahuo', '{{visitor.name|您好}}，下单后我们会在一个工作日内发货。'],
    ['weixiu', '本店商品终身免费维修，我把寄修地址发给您。'],
  ],
  macro: { name: 'zaijian', reply: '很高兴能帮到您，祝您露营愉快！' },
  visitor: '陈思雨',
  chat: [
    '你好，Ridgeline 2 下大雨会漏水吗？',
    '不会的，接缝全部压胶，外帐也是全覆盖的。',
    '太好了。我们周五出发，来得及收到吗？',
  ],
  note: '绿色的还有库存吗？',
  label: '售前',
  advice: '可以给客户免费换新。',
  handover: '这个订单已经发货了，麻烦跟进一下。',
  search: '帐篷',
  customers: [
    ['王浩', '帐篷的拉链卡住了，怎么办？'],
    ['李静', '订单 1042 可以改收货地址吗？'],
    ['赵磊', '这款炉具能用普通气罐吗？'],
    ['周敏', '下单后多久能发货？'],
  ],
  ticket: {
    question: email('王浩', 'wanghao@home.example', '帐杆断了', 'Ridgeline 2 的一根帐杆断了，可以换新的吗？'),
    others: [
      email('李静', 'lijing@home.example', '订单 1042 的发票', '发票抬头可以改成公司吗？'),
      email('赵磊', 'zhaolei@club.example', '俱乐部团购十台炉具', '团购有优惠吗？'),
    ],
    forward: '这款帐杆还有库存吗？',
    depot: email('仓库', 'depot@trade.example', 'Re: 帐杆断了', '有货，今天发出。'),
    reply: '王先生您好，新的帐杆今天免费寄出。',
  },
}

export const shops = { en, 'zh-CN': zhCN }
