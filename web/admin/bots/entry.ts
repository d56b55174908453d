// Entries of the knowledge base: their limits, and how they convert to and from the editor's fields.
import type { SiteApi } from '../../api/site-api.ts'
import { toPlainText } from '../../ui/markdown-parser.ts'
import { byteLength } from '../../ui/sizes.ts'
import type { AdminKey } from '../words.ts'
import type { Entry, EntryAction, EntryPage } from './types.ts'
import { VISIBILITY_FILTERS, type Visibility } from './visibility.ts'

export const PHRASINGS_MAX = 200
export const NAME_BYTES_MAX = 100
const ENTRY_BYTES_MAX = 16 * 1024
const EXPORT_PAGE_SIZE = 200

export const NEW_ENTRY: Entry = { name: '', questions: [], answer: '', actions: [], bots: [], on: true }

export const entryPath = (name: string) => `knowledge/${encodeURIComponent(name)}`

/** An empty value matches every entry. */
export interface EntryFilter {
  category?: string
  visibility?: Visibility | ''
  source?: string
  page?: string
}

export function pagePath(limit: number, query = '', after: string | null = null, filter: EntryFilter = {}): string {
  const { category = '', visibility, source = '', page = '' } = filter
  const flags = visibility ? VISIBILITY_FILTERS[visibility] : {}
  const all = Object.entries({ limit: String(limit), q: query, after: after ?? '', category, source, page, ...flags })
  return `knowledge?${new URLSearchParams(all.filter(([, value]) => value))}`
}

/** Drops the fields that responses add to an entry. */
export function entryOf(
  response: Entry & { answered?: number; handed_off?: number; helped?: number; not_helped?: number; similar?: unknown },
): Entry {
  const { answered, handed_off, helped, not_helped, similar, ...entry } = response
  return entry
}

/** Puts each phrasing on one line, and drops empty ones and those that differ only in case or spacing. */
export function uniquePhrasings(phrasings: readonly string[]): string[] {
  const unique = new Map<string, string>()
  for (const phrasing of phrasings) {
    const line = phrasing.replace(/\s+/g, ' ').trim()
    if (line && !unique.has(line.toLowerCase())) unique.set(line.toLowerCase(), line)
  }
  return [...unique.values()]
}

export function nameError(name: string): AdminKey | null {
  // A browser would resolve "." and ".." in the entry's URL.
  if (name.includes('/') || /^\.+$/.test(name)) return 'knowledge.invalid_title'
  return byteLength(name) > NAME_BYTES_MAX ? 'knowledge.title_too_long' : null
}

export const isTooLarge = ({ name, ...entry }: Entry) => byteLength(JSON.stringify(entry)) > ENTRY_BYTES_MAX

export const ACTION_KINDS = ['label', 'note', 'handoff', 'close'] as const

/** An action while it is being edited. For a handoff, `text` is the ID of the team. */
export interface ActionRow {
  kind: (typeof ACTION_KINDS)[number]
  text: string
}

export function actionRowOf(action: EntryAction): ActionRow {
  if ('handoff' in action) return { kind: 'handoff', text: action.handoff.team ?? '' }
  if ('label' in action) return { kind: 'label', text: action.label }
  return 'note' in action ? { kind: 'note', text: action.note } : { kind: 'close', text: action.close }
}

export function actionOf({ kind, text }: ActionRow): EntryAction {
  if (kind === 'handoff') return { handoff: { team: text || null } }
  if (kind === 'label') return { label: text.trim() }
  return kind === 'note' ? { note: text } : { close: text }
}

/** The matching entries of all pages. */
export async function allEntries(api: Pick<SiteApi, 'get'>, query = '', filter: EntryFilter = {}): Promise<Entry[]> {
  const entries: Entry[] = []
  let after: string | null = null
  do {
    const page: EntryPage = await api.get(pagePath(EXPORT_PAGE_SIZE, query, after, filter))
    entries.push(...page.entries.map(entryOf))
    after = page.next
  } while (after !== null)
  return entries
}

/** The whole knowledge base as a JSON file that the import reads. */
export async function exportEntries(api: Pick<SiteApi, 'get'>): Promise<string> {
  const entries = await allEntries(api)
  // One entry per line: indentation would push a full knowledge base over the import's size limit.
  return `{"entries":[\n${entries.map(entry => JSON.stringify(entry)).join(',\n')}\n]}\n`
}

/** An answer without its formatting, for a one-line excerpt. */
export const plainText = (markdown: string) => toPlainText(markdown).replace(/\s+/g, ' ')
