// Creates an invited teammate's account, for the invitation form and for imports.
import type { SiteResponse } from '../../api/schemas.ts'
import type { Role } from '../../api/types.ts'
import { allOrNothing } from '../site/all-or-nothing.ts'
import type { Site } from '../site/site.ts'

interface NewTeammate {
  name: string
  displayName: string
  email: string
  role: Role
  seat: { teams: readonly string[]; skills: readonly string[]; capacity?: number }
}

/** Adds the account and runs `invite`, then reloads `changes`. If a step fails, the account is removed again. */
export function addTeammate<Result>(
  site: Site,
  { name, displayName, email, role, seat }: NewTeammate,
  changes: readonly string[],
  invite: (agent: string) => Promise<Result>,
): Promise<Result> {
  return allOrNothing(site, changes, async undo => {
    const { agent } = await site.api.write<SiteResponse<'MadeAgent'>>('POST', 'agents', { name, role })
    undo('DELETE', `agents/${agent}`)
    if (displayName) await site.api.write('PUT', `agents/${agent}/profile`, { name: displayName })
    if (role !== 'viewer') await site.api.write('PUT', `seats/${agent}`, seat)
    if (email) await site.api.write('PUT', `agents/${agent}/email`, { email })
    return invite(agent)
  })
}

export const createLink = async (site: Site, agent: string) =>
  (await site.api.write<SiteResponse<'MadeLink'>>('POST', `agents/${agent}/link`)).link
