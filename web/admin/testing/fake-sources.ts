// The knowledge sources of the fake site.
import type { Source } from '../bots/types.ts'

const run = {
  started_ms: 1_798_000_000_000,
  finished_ms: 1_798_000_060_000,
  pages: 42,
  pages_read: 42,
  added: 3,
  changed: 1,
  turned_off: 0,
  removals_held: 0,
  errors: [],
  warnings: [],
}
const source = {
  prefixes: [],
  refresh_h: 24,
  headings: true,
  on: true,
  discover: false,
  robots: false,
  running: false,
  preview: null,
}

export const sources: readonly Source[] = [
  {
    ...source,
    name: 'help',
    url: 'https://pinemoss.example/sitemap.xml',
    run: { ...run, pages_read: 41, errors: ['/help/tents: the server returned status 500'] },
  },
  {
    ...source,
    name: 'manual',
    url: 'https://pinemoss.example/manual.pdf',
    run: { ...run, pages: 1, pages_read: 1, added: 0, changed: 0, removals_held: 12 },
  },
]
