// Shows the HTML that the node has rendered for an article. It is rebuilt from a list of elements, never inserted.
import { type ComponentChild, h } from 'preact'
import { useMemo } from 'preact/hooks'
import './article.css'
import './markdown.css'

/** `extensions/knowledge/src/article/html.rs` has the same list, with `a` and `img`. */
const TAGS = 'blockquote br code div h2 h3 h4 h5 h6 hr li ol p pre strong table tbody td th thead tr ul'.split(' ')
const ATTRIBUTES = ['align', 'start', 'tabindex']
const SAFE_URL = /^(https?|mailto|tel):/i

interface ArticleProps {
  html: string
  /** `path` starts at the node's root. */
  renderImage: (path: string, description: string) => ComponentChild
}

export function ArticleBody({ html, renderImage }: ArticleProps) {
  // Unlike a parsed document, a template loads no images.
  const content = useMemo(() => Object.assign(document.createElement('template'), { innerHTML: html }).content, [html])
  const render = (node: Node): ComponentChild => {
    if (!(node instanceof Element)) return node.textContent
    const read = (name: string) => node.getAttribute(name) ?? undefined
    const children = [...node.childNodes].map(render)
    const tag = node.localName
    if (tag === 'img') return renderImage(read('src') ?? '', read('alt') ?? '')
    if (tag === 'a' && SAFE_URL.test(read('href') ?? ''))
      return h('a', { href: read('href'), target: '_blank', rel: 'noopener noreferrer' }, children)
    if (!TAGS.includes(tag)) return children
    // The title above the article is an `h2`.
    const level = /^h[2-5]$/.test(tag) && Number(tag[1]) + 1
    return h(level ? `h${level}` : tag, Object.fromEntries(ATTRIBUTES.map(name => [name, read(name)])), children)
  }
  return (
    <div class="markdown article-body" dir="auto">
      {[...content.childNodes].map(render)}
    </div>
  )
}
