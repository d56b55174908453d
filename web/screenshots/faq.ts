// The fictional knowledge base in the screenshots, and a question that its first entry answers.

const entry = (name: string, answer: string, questions: string) => ({ name, answer, questions: questions.split('|') })

const en = {
  question: 'Hi, how can I return order 104233?',
  entries: [
    entry(
      'Returns',
      'You can return any item within **30 days**.\n\n1. Print the [return label](https://shop.example/returns).\n2. Drop off the parcel.',
      'How do I return an item?|Can I send this back?|What is your return policy?|I want to return my order|Where do I get a return label?|Are returns free?|How can I send back my boots?|Can I return a used tent?',
    ),
    entry(
      'Refund status',
      'Refunds take up to 5 business days.',
      'Where is my refund?|When do I get my money back?|How long does a refund take?|I returned my order but got no refund|Has my refund been sent?|I am still waiting for my money|Refund not received|Did you send my money back?',
    ),
    entry(
      'Delivery time',
      'Orders arrive within 3 business days.',
      'How long does delivery take?|How fast do you ship?|What is the delivery time?|Can you deliver by Friday?|How many days does shipping take?|Do you have express delivery?|How long does shipping take?|Is next-day delivery possible?',
    ),
    entry(
      'Payment methods',
      'We accept cards and bank transfers.',
      'How can I pay?|Do you accept credit cards?|Which payment methods do you offer?|Can I pay by card?|Can I pay by bank transfer?|Do you take debit cards?|What are the payment options?|Can I pay on delivery?',
    ),
    entry(
      'Repairs',
      'Repairs are free for life.',
      'Can you repair my tent?|My zipper is broken|Do you offer repairs?|How much does a repair cost?|A tent pole is broken|Can you fix my backpack?|Where do I send it for repair?|Can you fix a broken zipper?',
    ),
  ],
}

const zhCN: typeof en = {
  question: '你好，订单 104233 怎么申请退货？',
  entries: [
    entry(
      '退货',
      '商品签收后 **30 天**内可以免费退货。\n\n1. 填写[退货申请](https://shop.example/returns)。\n2. 等待快递员上门取件。',
      '怎么退货？|买错了可以退吗|退货政策是什么|我想申请退货|退货地址在哪里|退货要运费吗|鞋子不合适想退掉|用过的帐篷能退吗',
    ),
    entry(
      '退款进度',
      '退款会在 5 个工作日内原路退回。',
      '退款到哪了？|钱什么时候退回来|退款要多久|退货了还没收到退款|退款到账了吗|钱还没退给我|一直没收到退款|帮我查一下退款进度',
    ),
    entry(
      '配送时间',
      '下单后 3 个工作日内送达。',
      '多久能到货？|什么时候发货|配送要几天|周五之前能送到吗|快递几天能到|可以加急发货吗|发货快不快|明天能送到吗',
    ),
    entry(
      '支付方式',
      '支持银行卡和对公转账。',
      '怎么付款？|支持信用卡吗|有哪些支付方式|可以刷卡支付吗|能用银行转账付款吗|储蓄卡可以支付吗|可以分期付款吗|能货到付款吗',
    ),
    entry(
      '维修',
      '本店商品终身免费维修。',
      '帐篷可以维修吗？|拉链坏了|你们提供维修吗|维修要多少钱|帐杆断了能修吗|背包坏了怎么办|维修寄到哪里|拉链坏了能修吗',
    ),
  ],
}

export const faqs = { en, 'zh-CN': zhCN }
