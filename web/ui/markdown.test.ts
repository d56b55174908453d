import { readFileSync } from 'node:fs'
import type { ComponentChild, VNode } from 'preact'
import { expect, test } from 'vitest'
import { renderBlock } from './markdown.tsx'
import { closeOpenMarks, parseMarkdown, toPlainText } from './markdown-parser.ts'

const escapeHtml = (text: string) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')

function serialize(node: ComponentChild): string {
  if (Array.isArray(node)) return node.map(serialize).join('')
  if (typeof node === 'string') return escapeHtml(node)
  if (!node) return ''
  const { type, props } = node as VNode<{ href?: string }>
  if (type === 'br') return '<br>'
  const href = props.href ? ` href="${escapeHtml(props.href)}"` : ''
  return `<${type}${href}>${serialize(props.children)}</${type}>`
}

const html = (markdown: string) => serialize(parseMarkdown(markdown).map(renderBlock))

const CASES = new URL('../../extensions/knowledge/markdown-cases.json', import.meta.url)
const cases: { markdown: string; html: string }[] = JSON.parse(readFileSync(CASES, 'utf8'))

test.each(cases)('renders $markdown like the Rust renderer', expected => {
  expect(html(expected.markdown)).toBe(expected.html)
})

test('plain text has no marks, and keeps list markers and link addresses', () => {
  expect(toPlainText('**Yes**, see [orders](https://a.example):\n\n1. `a`\n2. b')).toBe(
    'Yes, see orders (https://a.example):\n\n1. a\n2. b',
  )
})

test('no prefix of a streamed answer shows a bold mark or half of a link', () => {
  const answer = 'Within **30 days**, see [your orders](https://shop.example/orders) for **more**.'
  for (let end = 0; end <= answer.length; end++) {
    const text = html(closeOpenMarks(answer.slice(0, end))).replace(/<[^>]*>/g, '')
    expect(text, answer.slice(0, end)).not.toMatch(/[*[\]]|http/)
  }
})

// A quadratic parser would need minutes for these.
test.each(['[', '[a](', '[a]((x', '** ', '`a', '\\[', 'http://a.', '.'])('parses 200,000 times %j', unit => {
  expect(toPlainText(closeOpenMarks(`https://a.example/${unit.repeat(200_000)}x`))).toContain('x')
})
