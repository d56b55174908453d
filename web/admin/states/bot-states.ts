// The screens of the Bots page.
import type { FakeApi } from '../testing/fake-api.ts'
import { bots, evaluation } from '../testing/fake-bots.ts'
import { chooseFile, fill, pause, press, type State } from './actions.ts'

async function expand() {
  for (const details of document.querySelectorAll('dialog details')) details.setAttribute('open', '')
  await pause(30)
}

const ask = (question: string) => async () => {
  await fill('bot_test.question', question)
  await press('routing_test.submit')
}

async function openModel() {
  await press('action.more_for', { name: 'Repair helper' })
  await press('model.file')
}

/** Empties lists in the fake API. Each argument is an API path and the field that holds its list. */
const without =
  (...lists: (readonly [string, string])[]) =>
  (api: FakeApi) => {
    for (const [path, list] of lists) api.resources[path] = { [list]: [] }
  }
const BOTS = ['bots', 'bots'] as const
const ENTRIES = ['knowledge', 'entries'] as const

/** Leaves only the bot that has an LLM. */
const onlyShop = (api: FakeApi) => void Object.assign(api.resources, { bots: { bots: bots.slice(0, 1) } })

async function replay() {
  await press('replay.open')
  await press('replay.run')
  await press('replay.good')
}

async function testAction() {
  await press('http_action.test')
  for (const input of document.querySelectorAll<HTMLInputElement>('dialog input')) {
    input.value = '48213'
    input.dispatchEvent(new InputEvent('input', { bubbles: true }))
    await pause(30)
  }
  await press('http_action.test_send')
}

export const botStates: Record<string, State> = {
  'bots-empty': { section: 'bots', prepare: without(BOTS, ENTRIES) },
  'bots-second-step': { section: 'bots', prepare: without(BOTS) },
  'bots-no-entries': { section: 'bots', prepare: without(ENTRIES) },
  bots: { section: 'bots' },
  'bot-new': { section: 'bots', act: () => press('bots.new') },
  bot: { section: 'bots', act: () => press('action.edit_named', { name: 'Shop assistant' }).then(expand) },
  'bot-test': { section: 'bots', act: ask('Can I return order PM-104233?') },
  'bot-test-unsure': { section: 'bots', act: ask('It broke') },
  'bot-test-handoff': { section: 'bots', act: ask('I want a real person') },
  'bot-accuracy': { section: 'bots', act: () => press('accuracy.check') },
  'bot-accuracy-none': {
    section: 'bots',
    prepare: api => void Object.assign(api.resources, { 'bots/repairs/evaluation': { ...evaluation, questions: 0 } }),
    act: () => press('accuracy.check'),
  },
  'bots-supervisor': {
    section: 'bots',
    prepare: api => void Object.assign(api.resources.me?.agent as object, { role: 'supervisor' }),
  },
  'bot-replay': { section: 'bots', prepare: onlyShop, act: replay },
  'bot-replay-empty': {
    section: 'bots',
    prepare(api) {
      onlyShop(api)
      without(['bots/shop/questions', 'questions'])(api)
    },
    act: () => press('replay.open').then(expand),
  },
  'bot-model': { section: 'bots', act: openModel },
  'bot-model-rejected': {
    section: 'bots',
    async act(api: FakeApi) {
      api.writeErrors['bots/repairs/model'] = { status: 400, detail: 'the file is not a model file' }
      await openModel()
      await chooseFile('not a model')
    },
  },
  knowledge: { section: 'bots/knowledge' },
  'knowledge-empty': { section: 'bots/knowledge', prepare: without(ENTRIES) },
  'knowledge-no-bot': { section: 'bots/knowledge', prepare: without(BOTS) },
  'knowledge-no-results': {
    section: 'bots/knowledge',
    act: () => fill('action.search', 'kayak').then(() => pause(400)),
  },
  'knowledge-selection': {
    section: 'bots/knowledge',
    act: async () => {
      document.querySelector<HTMLElement>('.entry-selection input')?.click()
      await pause(30)
    },
  },
  'entry-new': { section: 'bots/knowledge', act: () => press('knowledge.new') },
  entry: { section: 'bots/knowledge/Returns' },
  'entry-actions': { section: 'bots/knowledge', act: () => press('action.edit_named', { name: 'Repairs' }) },
  'entry-similar': {
    section: 'bots/knowledge',
    async act() {
      await press('action.edit_named', { name: 'Returns' })
      await fill('knowledge.phrasings', 'Can I send this back?\nCan I get my money back?')
      await press('action.save')
    },
  },
  'knowledge-import': {
    section: 'bots/knowledge',
    act: () => press('csv.import').then(() => chooseFile('Question,Answer')),
  },
  'knowledge-import-rejected': {
    section: 'bots/knowledge',
    async act(api) {
      api.writeErrors.knowledge = { status: 400, detail: 'the file has no column for answers' }
      await press('csv.import')
      await chooseFile('Question')
    },
  },
  review: { section: 'bots/review' },
  'review-empty': { section: 'bots/review', prepare: without(['reviews', 'groups']) },
  'review-create': { section: 'bots/review', act: () => press('review.create') },
  'review-add': { section: 'bots/review', act: () => press('review.add') },
  sources: { section: 'bots/sources' },
  'sources-empty': { section: 'bots/sources', prepare: without(['knowledge-sources', 'sources']) },
  source: { section: 'bots/sources', act: () => press('action.edit_named', { name: 'help' }) },
  'bot-actions': { section: 'bots/actions' },
  'bot-action': { section: 'bots/actions', act: () => press('action.edit_named', { name: 'order-status' }) },
  'bot-action-test': {
    section: 'bots/actions',
    prepare(api) {
      const results = [{ name: 'status', value: 'shipped' }]
      api.resources['bot-actions/order-status/test'] = { status: 200, results, body: '{"order":{"status":"shipped"}}' }
    },
    act: testAction,
  },
  llms: { section: 'bots/llms' },
  'llms-empty': { section: 'bots/llms', prepare: without(['connectors', 'connectors']) },
  'llms-tested': {
    section: 'bots/llms',
    async act() {
      for (const button of document.querySelectorAll<HTMLElement>('.llm-row .btn')) button.click()
      await pause(100)
    },
  },
  llm: { section: 'bots/llms', act: () => press('action.edit_named', { name: 'main' }) },
  'reports-no-bots': { section: 'reports', prepare: without(['reports/bots', 'bots']), act: () => pause(300) },
}
