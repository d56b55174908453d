// Every help link points to a file and a heading in docs/.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { clusterTargets, siteTargets } from '../e2e/help-targets.ts'

/** The anchors of a page's headings as on GitHub: lowercase, without punctuation, with hyphens for spaces. */
function anchorsOf(markdown: string): string[] {
  const headings = markdown.replace(/^```.*?^```/gms, '').match(/(?<=^#+ ).+/gm) ?? []
  return headings.map(heading =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_\- ]/gu, '')
      .replaceAll(' ', '-'),
  )
}

const places = [...siteTargets, ...clusterTargets].flatMap(({ en, zh }) => (zh ? [en, zh] : [en]))

test.each(places)('docs/%s exists', place => {
  const [file = '', anchor] = place.split('#')
  const markdown = readFileSync(resolve(import.meta.dirname, '../../docs', file), 'utf8')
  if (anchor) expect(anchorsOf(markdown)).toContain(anchor)
})
