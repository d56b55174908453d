// The search field of the manual at `/manual/`. manual/src/layout.rs writes the elements that it uses.
import '../ui/tokens.css'
import './manual.css'
import { excerpt, parseIndex, type Section, search } from './search.ts'

/** This script is in the manual's root, under any proxy path prefix. */
const root = import.meta.url
const field = document.querySelector('input') as HTMLInputElement
const results = document.getElementById('Results') as HTMLElement
let index: Promise<Section[]> | undefined

async function loadIndex(): Promise<Section[]> {
  const response = await fetch(new URL('search.txt', root))
  if (!response.ok) throw new Error(`status ${response.status}`)
  return parseIndex(await response.text())
}

function paragraph(text = ''): HTMLElement {
  return Object.assign(document.createElement('p'), { textContent: text })
}

function result({ url, title, heading, text }: Section, query: string): HTMLElement {
  const link = document.createElement('a')
  link.href = new URL(url, root).href
  link.textContent = heading === title ? title : `${title} › ${heading}`
  // A link within this page does not reload it, so the results must make way for the article.
  link.addEventListener('click', event => {
    if (!event.ctrlKey && !event.metaKey && !event.shiftKey) clear()
  })
  const item = paragraph(excerpt(text, query))
  item.prepend(link)
  return item
}

function clear(): void {
  field.value = ''
  results.replaceChildren()
}

async function update(): Promise<void> {
  index ??= loadIndex()
  const sections = await index.catch(() => {
    index = undefined
  })
  const query = field.value.trim()
  if (!query) return results.replaceChildren()
  if (!sections) return results.replaceChildren(paragraph(results.dataset.failed))
  const found = search(sections, query, document.documentElement.lang === 'zh-CN')
  const items = found.map(section => result(section, query))
  results.replaceChildren(...(items.length ? items : [paragraph(results.dataset.empty)]))
}

field.addEventListener('input', () => void update())
document.querySelector('nav')?.addEventListener('click', event => {
  if (event.target instanceof HTMLAnchorElement) clear()
})
