import type { SiteApi } from '../../api/site-api.ts'

/** Saves what was said as a page to print or to send. */
export async function keepTranscript(api: SiteApi, session: string): Promise<void> {
  const page = await api.file(`conversations/${session}/transcript`).catch(() => null)
  if (!page) return
  const address = URL.createObjectURL(page)
  const link = Object.assign(document.createElement('a'), { href: address, download: `${session.slice(0, 8)}.html` })
  link.click()
  setTimeout(() => URL.revokeObjectURL(address), 60_000)
}
