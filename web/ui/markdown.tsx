import type { ComponentChild } from 'preact'
import './markdown.css'
import { type Block, parseMarkdown, type Span } from './markdown-parser.ts'
import { memo } from './memo.ts'

/** Renders the safe Markdown subset of bots' answers. HTML stays text. */
export const Markdown = memo(({ text }: { text: string }) => (
  <div class="markdown" dir="auto">
    {parseMarkdown(text).map(renderBlock)}
  </div>
))

export function renderBlock(block: Block) {
  if (block.kind === 'code')
    return (
      <pre>
        <code>{block.text}</code>
      </pre>
    )
  if (block.kind === 'paragraph')
    return <p>{block.lines.map((spans, at) => [at > 0 && <br />, spans.map(renderSpan)])}</p>
  const items = block.lines.map((spans, at) => <li key={at}>{spans.map(renderSpan)}</li>)
  return block.kind === 'bullets' ? <ul>{items}</ul> : <ol>{items}</ol>
}

function renderSpan(span: Span): ComponentChild {
  if (typeof span === 'string') return span
  if (span.kind === 'code') return <code>{span.text}</code>
  if (span.kind === 'bold') return <strong>{span.spans.map(renderSpan)}</strong>
  return (
    <a href={span.url} target="_blank" rel="noopener noreferrer">
      {span.spans.map(renderSpan)}
    </a>
  )
}
