// Names the author of a search hit. Several people can write in one ticket, and only its emails' headers name them.
import { useEffect, useState } from 'preact/hooks'
import type { SiteApi } from '../../api/site-api.ts'
import type { HitView } from '../../api/types.ts'
import { sanitizeName } from '../../ui/text.ts'
import { loadEmails } from '../email-cards/emails.ts'

type Hit = Pick<HitView, 'session' | 'seq'>

/** Returns the name or address of the person who wrote the email with this hit. */
export async function loadAuthor(api: Pick<SiteApi, 'get'>, { session, seq }: Hit): Promise<string | undefined> {
  const { emails } = await loadEmails(api, session, seq)
  // A hit on the subject or an address is on the headers, which follow the email's messages.
  const email = emails.filter(({ of }) => of !== null && of <= seq).pop()
  if (!email) return undefined
  const name = email.from?.address === email.author ? sanitizeName(email.from.name) : ''
  return name || email.author
}

/** Shows `fallback` if the author cannot be loaded. */
export function EmailAuthor({ api, hit, fallback }: { api: SiteApi; hit: Hit; fallback: string }) {
  const { session, seq } = hit
  const [author, setAuthor] = useState<string | undefined>('…')
  useEffect(() => {
    loadAuthor(api, { session, seq }).then(setAuthor, () => setAuthor(undefined))
  }, [api, session, seq])
  return <>{author || fallback}</>
}
