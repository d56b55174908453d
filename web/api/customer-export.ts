import type { SiteSchema } from './schemas.ts'
import type { SiteApi } from './site-api.ts'

/** Fetches all stored data of a customer page by page, and combines it into one JSON document. */
export async function fetchCustomerExport(api: Pick<SiteApi, 'get'>, session: string): Promise<string> {
  const events: object[] = []
  const emails: object[] = []
  for (let after = ''; ; ) {
    const page: SiteSchema<'Export'> = await api.get(`customers/${session}/export${after && `?after=${after}`}`)
    for (const event of page.events) events.push(event)
    for (const email of page.emails ?? []) emails.push(email)
    if (!page.next) return JSON.stringify({ session: page.session, earlier: page.earlier, events, emails }, null, 2)
    after = page.next
  }
}
