// The knowledge base of the fake site.
import { NEW_ENTRY } from '../bots/entry.ts'
import type { Entry, EntryPage, ImportResult, ReviewGroup } from '../bots/types.ts'

type CountedEntry = EntryPage['entries'][number]

const entry = (name: string, questions: string[], answer: string, more: Partial<CountedEntry> = {}): CountedEntry => ({
  ...NEW_ENTRY,
  name,
  questions,
  answer,
  answered: 0,
  handed_off: 0,
  helped: 0,
  not_helped: 0,
  ...more,
})

export const entries: readonly CountedEntry[] = [
  entry(
    'Delivery time',
    ['How long does delivery take?', 'When will it arrive?'],
    'Orders arrive within **3 business days**.',
    { answered: 1204, handed_off: 31 },
  ),
  entry('Holiday hours', ['Are you open at Christmas?'], "We're closed from December 24 to 26.", { on: false }),
  entry('Refund status', ['Where is my refund?', 'Can I get my money back?'], 'Refunds take up to 5 business days.', {
    category: 'Orders',
    answered: 88,
    handed_off: 19,
  }),
  entry(
    'Repairs',
    ['Can you repair my tent?', 'My zipper is broken'],
    'Repairs are free for life. The workshop will take it from here.',
    {
      actions: [{ label: 'repair' }, { handoff: { team: 't1' } }],
      bots: ['repairs'],
      answered: 42,
      handed_off: 42,
    },
  ),
  entry(
    'Returns',
    ['How do I return an item?', 'Can I send this back?', "It doesn't fit", 'What is your return policy?'],
    'You can return any item within **30 days**.\n\n1. Print the [return label](https://pinemoss.example/returns).\n2. Drop off the parcel.',
    { answered: 310, handed_off: 12 },
  ),
  entry('Tent care handbook', [], 'Dry your tent completely before you store it.'),
  ...Array.from({ length: 57 }, (_, index) =>
    entry(`Tent size ${index + 10}`, [`How large is tent ${index + 10}?`], `It sleeps ${2 + (index % 4)} people.`),
  ),
  entry('发票', ['可以开发票吗？', '怎么开发票'], '可以，请在订单页面申请电子发票。', { answered: 7 }),
]

export function entryPage(all: readonly CountedEntry[], query: URLSearchParams): EntryPage {
  const text = query.get('q')?.toLowerCase() ?? ''
  const category = query.get('category')
  const flags = (['public', 'agents_only'] as const).filter(flag => query.has(flag))
  const categories = [...new Set(all.flatMap(each => each.category || []))].sort()
  const source = query.get('source')
  const address = query.get('page')
  const found = all
    .filter(each => (!source || each.source?.name === source) && (!address || each.source?.page === address))
    .filter(
      each =>
        (!category || each.category === category) && flags.every(flag => `${each[flag] ?? false}` === query.get(flag)),
    )
    .filter(({ name, questions, answer }) => [name, ...questions, answer].join('\n').toLowerCase().includes(text))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const rest = found.filter(({ name }) => name > (query.get('after') ?? ''))
  const page = rest.slice(0, Number(query.get('limit')))
  return {
    categories,
    sources: [...new Set(all.flatMap(each => each.source?.name || []))].sort(),
    pages: [...new Set(all.flatMap(each => (each.source?.name === source ? (each.source.page ?? []) : [])))].sort(),
    entries: page,
    total: found.length,
    next: rest.length > page.length ? (page.at(-1)?.name ?? null) : null,
  }
}

/** Only identical phrasings count as similar here. */
export const similarTo = (saved: Entry, all: readonly Entry[]) =>
  all
    .filter(({ name }) => name !== saved.name)
    .flatMap(({ name, questions }) =>
      questions.filter(each => saved.questions.includes(each)).map(question => ({ entry: name, question })),
    )

export const importResult: ImportResult = {
  entries: 24,
  added: 21,
  changed: 3,
  warnings: [7, 9, 12, 15, 16, 21, 30].map(row => `Row ${row} has no answer and was skipped.`),
  preview: entries.slice(0, 20),
}

const group = (closest: string | null, reply: string, ...questions: string[]): ReviewGroup => ({
  count: questions.length,
  entry: closest,
  questions: questions.map((question, at) => ({ id: question, session: 's7', question, reply, at })),
})

export const reviewGroups: readonly ReviewGroup[] = [
  group(
    null,
    'Yes! Gift cards start at $20, and we send them by email.',
    'Do you sell gift cards?',
    'gift voucher?',
    'Can I buy a voucher for a friend?',
  ),
  group(
    'Returns',
    'No problem. You have 30 days to send it back.',
    'I ordered the wrong color',
    'wrong colour, what now',
  ),
  group('发票', '可以开增值税专用发票，请把开票信息发给我。', '能开专票吗'),
]
