import { readFileSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import type { ComponentChild, VNode } from 'preact'
import { expect, test } from 'vitest'
import { renderMarkdown } from './markdown.tsx'
import { closeOpenMarks, toComposerText, toPlainText } from './markdown-parser.ts'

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

const html = (text: string, isTyped = false) => serialize(renderMarkdown({ text, isTyped }))

test.each(['+1 202 555 0147', '10-2391', '(202) 555-0147', '+12025550147', 'AB-10-2391'])(
  'keeps %s in order in a right-to-left sentence',
  number => {
    expect(html(`رقمي ${number} و 7`)).toBe(`<p>رقمي <bdi>${number}</bdi> و 7</p>`)
    expect(html(`Call ${number}`)).toBe(`<p>Call ${number}</p>`)
  },
)

const CASES = new URL('../../extensions/knowledge/markdown-cases.json', import.meta.url)
const cases: { markdown: string; html: string }[] = JSON.parse(readFileSync(CASES, 'utf8'))

test.each(cases)('renders $markdown like the Rust renderer', expected => {
  expect(html(expected.markdown)).toBe(expected.html)
})

// `markdown.rs` checks its results for the same texts against these hashes. To record them again, run vitest with `-u`.
test('generated texts match the Rust parser in both modes', async () => {
  const pieces: string[] = JSON.parse(readFileSync(new URL('markdown-pieces.json', CASES), 'utf8'))
  let state = 1
  const random = (below: number) => {
    state = (state * 48_271) % 2_147_483_647
    return state % below
  }
  const hash = (text: string, isTyped: boolean) => {
    // Only the pages normalize an `href`, and only Rust replaces control characters. The plain text has the addresses.
    const markup = html(text, isTyped)
      .replace(/ href="[^>]*"/g, '')
      .replaceAll('<br>', '\n')
      .replace(/(?![\n\t])\p{Cc}/gu, '\ufffd')
    // Previews have one blank line between blocks, while Rust sends those that were typed.
    const plain = isTyped ? toPlainText(text, true).replace(/\n+/g, '\n') : toPlainText(text)
    return (crc32(markup + plain) & 0xffff).toString(16).padStart(4, '0')
  }
  let hashes = ''
  for (let count = 1; count <= 4_000; count++) {
    const text = Array.from({ length: random(32) }, () => pieces[random(pieces.length)]).join('')
    hashes += `${hash(text, false)} ${hash(text, true)}${count % 10 ? ' ' : '\n'}`
  }
  await expect(hashes).toMatchFileSnapshot('../../extensions/knowledge/markdown-hashes.txt')
})

test.each([
  '2*3*4 and 2**3**4, x**2 + y**2',
  'snake_case_name __init__ *sigh* ~~no~~',
  'One\nTwo\n\n\n    indented   and spaced\n  - not a list',
  'C:\\Users\\*.txt \\\\server\\share ¯\\_(ツ)_/¯',
  'it`s here, isn`t it',
  '张**，李**，138****5678',
  '2. Second\n5. Fifth',
  '# 1 > 0 [a] (b)',
])("an agent's ordinary text %j stays as typed", text => {
  expect(html(text, true)).toBe(`<p>${escapeHtml(text)}</p>`)
  expect(toPlainText(text, true)).toBe(text)
})

test("an agent's marks are rendered, and numbers are never changed", () => {
  expect(html('请**注意**`a\\*`, hi![docs](https://a.example)\n- x\n1. y\n3. z', true)).toBe(
    '<p>请<strong>注意</strong><code>a\\*</code>, hi!<a href="https://a.example">docs</a></p>' +
      '<ul><li>x</li></ul><ol><li>y</li></ol><p>3. z</p>',
  )
  expect(html('**https://a.example/?a[0]=Mü**', true)).toContain('>https://a.example/?a[0]=Mü</a></strong>')
})

test.each([true, false])('www and email addresses are links, except in code and links (typed: %s)', isTyped => {
  expect(html('www.a.example a@b.example `c@d.example` [e@f.example](https://g.example)', isTyped)).toBe(
    '<p><a href="https://www.a.example/">www.a.example</a> <a href="mailto:a@b.example">a@b.example</a> ' +
      '<code>c@d.example</code> <a href="https://g.example">e@f.example</a></p>',
  )
})

test("a bot's answer keeps its formatting in the composer", () => {
  const answer = '**Size** 2\\*3 in `a\\_b`, see [this](https://a.example)'
  expect(html(toComposerText(answer), true)).toBe(html(answer))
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
test.each(['[', '[a](', '[a]((x', '** ', '`a', '\\[', 'http://a.', '.'])('parses %j repeated 200,000 times', unit => {
  expect(toPlainText(closeOpenMarks(`https://a.example/${unit.repeat(200_000)}x`))).toContain('x')
})
