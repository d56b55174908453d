import type { ComponentChild } from 'preact'
import { hasRightToLeft, isolateNumbers } from './isolate-numbers.tsx'
import { splitLinks } from './links.ts'
import './markdown.css'
import { type Block, parseMarkdown, type Span } from './markdown-parser.ts'
import { memo } from './memo.ts'

interface MarkdownProps {
  text: string
  /** An agent wrote it, not a bot. See `parseMarkdown`. */
  isTyped?: boolean
  /** Renders the text outside links and code, for example to highlight mentions. */
  decorate?: (text: string) => ComponentChild
}

/** Renders the safe Markdown subset of bots and agents. HTML stays text. */
export const Markdown = memo((props: MarkdownProps) => (
  <div class={props.isTyped ? 'markdown text' : 'markdown'} dir="auto">
    {renderMarkdown(props)}
  </div>
))

export function renderMarkdown({ text, isTyped = false, decorate = plain => plain }: MarkdownProps): ComponentChild[] {
  const renderPlain = hasRightToLeft(text) ? (plain: string) => isolateNumbers(plain, decorate) : decorate
  // In a bot's text, the parser has already linked the URLs. Any that remain belong to images and stay plain text.
  const autolink = (plain: string) =>
    splitLinks(plain).map(({ text, href }) =>
      href && (isTyped || !text.includes('://')) ? renderLink(href, text) : renderPlain(text),
    )
  const renderBlock = (block: Block) => {
    if (block.kind === 'code')
      return (
        <pre>
          <code>{block.text}</code>
        </pre>
      )
    const lines = block.lines.map(spans => renderSpans(spans, autolink))
    if (block.kind === 'paragraph') return <p>{lines.map((line, at) => [at > 0 && (isTyped ? '\n' : <br />), line])}</p>
    const items = lines.map((line, at) => <li key={at}>{line}</li>)
    return block.kind === 'bullets' ? <ul>{items}</ul> : <ol>{items}</ol>
  }
  return parseMarkdown(text, isTyped).map(renderBlock)
}

function renderSpans(spans: readonly Span[], renderText: (text: string) => ComponentChild): ComponentChild[] {
  const children: ComponentChild[] = []
  // An address can be split across adjacent strings.
  let text = ''
  for (const span of spans) {
    if (typeof span === 'string') {
      text += span
      continue
    }
    children.push(renderText(text))
    text = ''
    if (span.kind === 'code') children.push(<code>{span.text}</code>)
    else if (span.kind === 'bold') children.push(<strong>{renderSpans(span.spans, renderText)}</strong>)
    else children.push(renderLink(span.url, renderSpans(span.spans, String)))
  }
  return [...children, renderText(text)]
}

const renderLink = (href: string, label: ComponentChild) => (
  <a href={href} target="_blank" rel="noopener noreferrer">
    {label}
  </a>
)
