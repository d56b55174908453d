import type { SiteApi } from '../../api/site-api.ts'
import { saveFile } from '../../ui/save-file.ts'

/** Saves what was said as a page to print or to send. */
export async function downloadTranscript(api: SiteApi, session: string): Promise<void> {
  const page = await api.getFile(`conversations/${session}/transcript`).catch(() => null)
  if (page) saveFile(`${session.slice(0, 8)}.html`, page)
}
