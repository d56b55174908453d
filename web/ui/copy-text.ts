/** Copies to the clipboard. Pages without TLS have no clipboard API, so they copy a selection. */
export async function copyText(text: string): Promise<void> {
  if (navigator.clipboard) return navigator.clipboard.writeText(text)
  const field = document.createElement('textarea')
  field.value = text
  const parent = document.querySelector('dialog[open]') ?? document.body
  parent.append(field)
  field.select()
  document.execCommand('copy')
  field.remove()
}
