// Texts of the demo shop. Its products are fictional.

const en = {
  title: 'Pinemoss: an Everdesk demo shop',
  note: 'This is a demo shop with a working chat.',
  steps: 'Send a message, then reply to it as an agent of the site “{site}”:',
  openConsole: 'Open the console',
  tents: 'Tents',
  cooking: 'Cooking',
  sleeping: 'Sleeping',
  cart: 'Cart',
  headline: 'Sleep well under the stars',
  intro: 'Compact camping gear for two, with free repairs for life.',
  shopNow: 'Shop new arrivals',
  newThisWeek: 'New this week',
  add: 'Add to cart',
  added: 'Added to cart',
  ask: 'Ask a question',
  question: 'I have a question about the {name}: ',
  footer: "These products aren't for sale, but feel free to ask about them.",
  products: {
    tent: ['Ridgeline 2 tent', 'Sleeps two, weighs 1.9 kg, sets up in 4 minutes'],
    pack: ['Hollow 45 backpack', 'Carries up to 14 kg, plus a sleeping pad'],
    stove: ['Ember stove', 'Boils a liter of water in 3 minutes'],
    bag: ['Drift sleeping bag', 'Keeps you warm down to 2 °C'],
    lantern: ['Glow lantern', 'Runs for 40 hours on a single charge'],
    cup: ['Enamel cup', 'Tough enough for any trip'],
  },
}

export type Texts = Omit<typeof en, 'products'> & { products: Record<keyof typeof en.products, readonly string[]> }

const zhCN: Texts = {
  title: 'Pinemoss：Everdesk 演示商店',
  note: '这是演示商店，在线客服可以实际体验。',
  steps: '先在右下角发条消息，再以站点“{site}”的客服身份回复：',
  openConsole: '打开工作台',
  tents: '帐篷',
  cooking: '炊具',
  sleeping: '睡袋',
  cart: '购物车',
  headline: '在野外，也能睡个好觉',
  intro: '轻便好收纳的双人露营装备，终身免费维修。',
  shopNow: '选购新品',
  newThisWeek: '本周新品',
  add: '加入购物车',
  added: '已加入',
  ask: '咨询客服',
  question: '想咨询一下“{name}”：',
  footer: '本店商品仅供演示，欢迎随时咨询。',
  products: {
    tent: ['Ridgeline 2 帐篷', '双人款，仅重 1.9 千克，4 分钟快速搭建'],
    pack: ['Hollow 45 背包', '承重 14 千克，可外挂防潮垫'],
    stove: ['Ember 炉具', '3 分钟烧开 1 升水'],
    bag: ['Drift 睡袋', '低至 2 °C 依然保暖'],
    lantern: ['Glow 营灯', '一次充电，续航 40 小时'],
    cup: ['搪瓷杯', '结实耐摔，经久耐用'],
  },
}

export const texts = { en, 'zh-CN': zhCN } satisfies Record<string, Texts>
export type Language = keyof typeof texts
export const languageOf = (locale: string): Language => (locale.toLowerCase().startsWith('zh') ? 'zh-CN' : 'en')
