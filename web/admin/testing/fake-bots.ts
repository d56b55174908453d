// The bots of the fake site, and their test results, evaluation and report.
import { DEFAULT_SETTINGS } from '../bots/bot.ts'
import type { Bot, BotReport, Connector, Evaluation, HttpAction, TestResult } from '../bots/types.ts'

const model: Bot['model'] = {
  source: 'trained',
  state: 'ready',
  entries: 64,
  encoder: true,
  partial: false,
  error: null,
}

export const newBot = (name: string, more: Partial<Bot> = {}): Bot => ({
  ...DEFAULT_SETTINGS,
  name,
  id: `b-${name}`,
  model,
  ...more,
})

export const bots: readonly Bot[] = [
  newBot('shop', {
    display_name: 'Shop assistant',
    team: 't2',
    llm: 'main',
    patterns: [{ attribute: 'order', regex: 'PM-\\d{6}' }],
  }),
  newBot('repairs', {
    display_name: 'Repair helper',
    priority: 10,
    hours: 'closed',
    when: [{ fact: 'page', contains: '/repair' }],
    model: { ...model, source: 'file', entries: 12, encoder: false },
  }),
  newBot('wholesale', { display_name: '团购助手', on: false, model: { ...model, state: 'training', entries: 0 } }),
  newBot('gifts', {
    display_name: 'Gift finder',
    on: false,
    model: {
      ...model,
      source: 'file',
      state: 'failed',
      entries: 0,
      encoder: false,
      error: 'the model file is damaged',
    },
  }),
  newBot('orders', { display_name: 'Order tracker', on: false, webhook: true }),
]

export const evaluation: Evaluation = {
  questions: 412,
  top1_percent: 84.2,
  top3_percent: 95.6,
  sent_or_suggested_percent: 93.1,
  thresholds: [
    { threshold: 0.1, coverage_percent: 81, precision_percent: 91.3, correct_percent: 74 },
    { threshold: 0.2, coverage_percent: 70.4, precision_percent: 94.8, correct_percent: 66.7 },
    { threshold: 0.3, coverage_percent: 58.7, precision_percent: 97.1, correct_percent: 57 },
    { threshold: 0.5, coverage_percent: 31.1, precision_percent: 99.2, correct_percent: 30.9 },
    { threshold: 0.9, coverage_percent: 0, precision_percent: null, correct_percent: 0 },
  ],
  confused: [
    { expected: 'Returns', got: 'Refund status', count: 6, example: 'Can I get my money back?' },
    { expected: 'Delivery time', got: 'Order tracking', count: 1, example: 'When will it arrive?' },
  ],
}

/**
 * Answers questions about returns, hands off requests for a person, and suggests entries for the rest.
 * Its LLM fails on questions about the warranty.
 */
export function testResult(text: string): TestResult {
  const emptyResult = {
    answer: null,
    choices: [],
    handoff: null,
    confidence: null,
    matches: [],
    entities: [],
    entries: [],
    llm_error: null,
  }
  if (text.includes('person')) return { ...emptyResult, step: 'handoff_intent', handoff: 'requested' }
  const names = ['Returns', 'Refund status', 'Repairs']
  const matches = (best: number) => names.map((entry, index) => ({ entry, score: best / (1 + 4 * index) }))
  if (!text.includes('return')) {
    const choices = [...names, 'Talk to a person']
    return {
      ...emptyResult,
      step: 'suggestions',
      answer: 'Did you mean one of these?',
      choices,
      entries: names,
      llm_error: text.includes('warranty') ? "today's token budget is used up" : null,
      confidence: 0.11,
      matches: matches(0.12),
    }
  }
  return {
    ...emptyResult,
    step: 'knowledge',
    answer:
      'You can return any item within **30 days**.\n\n1. Print the [return label](https://pinemoss.example/returns).\n2. Drop off the parcel.',
    confidence: 0.82,
    entries: ['Returns'],
    matches: matches(0.91),
    entities: [{ attribute: 'order', value: 'PM-104233' }],
  }
}

export const firstQuestions = {
  questions: [
    'Can I return a tent that I have used once?',
    'My zipper broke',
    'Is there a warranty?',
    'Which person handles wholesale?',
  ],
  partial: false,
}

export const botReport: BotReport = {
  partial: false,
  bots: [
    {
      id: 'b-repairs',
      name: 'repairs',
      conversations: 61,
      answers: 74,
      resolved: 15,
      confirmed: 6,
      not_helped: 9,
      handed_off: 42,
    },
    {
      id: 'b-shop',
      name: 'shop',
      conversations: 702,
      answers: 1130,
      resolved: 468,
      confirmed: 240,
      not_helped: 57,
      handed_off: 211,
    },
    { id: 'b-old', name: null, conversations: 9, answers: 11, resolved: 4, confirmed: 0, not_helped: 0, handed_off: 5 },
  ],
}

const llm = { kind: 'llm', on: true, assist: false, mask: true, has_key: true, last_error: null } as const

export const connectors: readonly Connector[] = [
  {
    ...llm,
    name: 'main',
    format: 'openai',
    url: 'https://llm.example/v1',
    model: 'chat-small',
    daily_tokens: 2_000_000,
    tokens_today: 184_200,
    assist: true,
  },
  {
    ...llm,
    name: 'trial',
    last_error: { at_ms: 1_790_000_000_000, detail: 'the account has no credit or quota left' },
    format: 'dify',
    url: 'https://dify.example/v1',
    model: '',
    daily_tokens: 50_000,
    tokens_today: 50_112,
    on: false,
  },
]

export const httpActions: readonly HttpAction[] = [
  {
    name: 'order-status',
    method: 'GET',
    url: 'https://pinemoss.example/api/users/{{identity.user}}/orders/{{conversation.order_number}}',
    body: '',
    results: [{ name: 'status', pointer: '/order/status' }],
    not_found: '',
    header_names: ['Authorization'],
  },
]
