// Builds the transcript of an encrypted conversation, which a node cannot read.
import type { MessageItem } from '../protocol/state.ts'
import type { Translator } from './words.ts'

type Line = Pick<MessageItem, 'at' | 'text' | 'files' | 'isRecalled' | 'encryption'> & { author: string }

const HEAD = `<meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>body{font:16px/1.5 system-ui;max-width:40em;margin:2em auto;padding:0 1em}p{margin:0 0 1em;white-space:pre-wrap;overflow-wrap:anywhere}</style>`

const escapeHtml = (text: string) => text.replace(/[&<>"]/g, char => `&#${char.charCodeAt(0)};`)

export function buildTranscript(title: string, lines: readonly Line[], t: Translator): Blob {
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'short' })
  const rows = lines.map(line => {
    const details = time.format(line.at) + (line.encryption ? '' : ` · ${t('e2e.plain')}`)
    return `<b dir="auto">${escapeHtml(line.author)}</b> <small>${details}</small><p dir="auto">${escapeHtml(textOf(line, t))}</p>\n`
  })
  const name = escapeHtml(title)
  const top = `<!doctype html><html lang="${t.language}" dir="${t.direction}">${HEAD}<title>${name}</title><h1>${name}</h1>\n`
  return new Blob([top, ...rows], { type: 'text/html' })
}

function textOf({ text, files, isRecalled, encryption }: Line, t: Translator): string {
  if (isRecalled) return t('chat.recalled')
  if (encryption === 'unreadable') return t('e2e.unreadable')
  return [text, ...files.map(({ name }) => `${t('chat.file')}: ${name}`)].filter(Boolean).join('\n')
}
