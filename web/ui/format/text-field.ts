// Edits a textarea as typing would, so that the browser's undo history and the `input` event keep working.
import { continueList, type Format, formatForKey, type TextEdit, type TextRange } from './formatting.ts'

const HEIGHT_PX_MAX = 220

const selectionOf = (field: HTMLTextAreaElement): TextRange => ({ from: field.selectionStart, to: field.selectionEnd })

export function applyEdit(field: HTMLTextAreaElement, { from, to, insert, select }: TextEdit): void {
  field.focus()
  field.setSelectionRange(from, to)
  // `execCommand` is deprecated, but it is the only edit that can be undone. It writes to whatever has the focus.
  if (document.activeElement !== field || !document.execCommand('insertText', false, insert)) {
    field.setRangeText(insert, from, to, 'end')
    field.dispatchEvent(new Event('input', { bubbles: true }))
  }
  if (select) field.setSelectionRange(from + select.from, from + select.to)
}

export function applyFormat(field: HTMLTextAreaElement, format: Format): void {
  applyEdit(field, format.apply(field.value, selectionOf(field)))
}

/** Runs a formatting shortcut or continues a list. Returns whether the key was handled. */
export function handleFormatKey(event: KeyboardEvent, enterAddsLine = false): boolean {
  const field = event.currentTarget as HTMLTextAreaElement
  const selection = selectionOf(field)
  const edit =
    event.key === 'Enter' && (event.shiftKey || enterAddsLine)
      ? continueList(field.value, selection)
      : formatForKey(event, selection)?.apply(field.value, selection)
  if (edit) applyEdit(field, edit)
  return Boolean(edit)
}

/** Makes the field as high as its text, up to a limit. */
export function autosize(field: HTMLTextAreaElement | null): void {
  if (!field) return
  field.style.height = 'auto'
  field.style.height = `${Math.min(field.scrollHeight, HEIGHT_PX_MAX)}px`
}
