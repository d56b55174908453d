// Teammates' email addresses, and password links sent to them.
import type { SiteResponse } from '../../api/schemas.ts'
import type { Site } from '../site/site.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useResource } from '../site/use-site.ts'

const PATH = 'agent-emails'

export function useEmails() {
  const { can_send = false, emails = [] } = useResource<SiteResponse<'AgentEmails'>>(PATH).value ?? {}
  return { canSend: can_send, emails: new Map(emails.map(entry => [entry.agent, entry])) }
}

/** A link that the admin has to pass on. `notEmailed` is the node's reason, in English, if emailing it failed. */
export interface LinkToCopy {
  link: string
  notEmailed?: string
}

export interface LinkHandlers {
  onSent: (address: string) => void
  onLink: (created: LinkToCopy) => void
}

/** Emails an invitation, or a password link if the teammate already has a password. */
export async function emailLink(site: Site, agent: string, language: string, { onSent, onLink }: LinkHandlers) {
  const path = `agents/${agent}/link/mail`
  const { to, link, not_emailed } = await slowRequest<SiteResponse<'MailedLink'>>(site, 'POST', path, { language })
  if (link && not_emailed) onLink({ link, notEmailed: not_emailed })
  else onSent(to)
}
