const KEEP_URL_MS = 60_000

/** Downloads `content` as a file. `type` is the media type of a string. */
export function saveFile(name: string, content: Blob | string, type = ''): void {
  const href = URL.createObjectURL(content instanceof Blob ? content : new Blob([content], { type }))
  Object.assign(document.createElement('a'), { href, download: name }).click()
  // The browser reads the URL some time after the click.
  setTimeout(() => URL.revokeObjectURL(href), KEEP_URL_MS)
}
