// Teammates' email addresses, and password links sent to them.
import type { SiteResponse } from '../../api/schemas.ts'
import type { Role } from '../../api/types.ts'
import type { Site } from '../site/site.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useResource } from '../site/use-site.ts'
import { rankOf } from './people-data.ts'

const PATH = 'agent-emails'

export function useEmails() {
  const { can_send = false, emails = [] } = useResource<SiteResponse<'AgentEmails'>>(PATH).value ?? {}
  return { canSend: can_send, emails: new Map(emails.map(entry => [entry.agent, entry])) }
}

/** Password links are sent to this address, so users can set it only for teammates with a lower role. */
export const canSetEmail = (site: Site, role: Role) => rankOf(role) < rankOf(site.role)

export const saveEmail = (site: Site, agent: string, email: string, changes = [PATH]) =>
  site.write('PUT', `agents/${agent}/email`, { email: email.trim() || null }, { changes })

/** Emails an invitation, or a password link if the teammate already has a password. Returns the address. */
export async function emailLink(site: Site, agent: string, language: string): Promise<string> {
  const { to } = await slowRequest<{ to: string }>(site, 'POST', `agents/${agent}/link/mail`, { language })
  return to
}
