// The available importers, and the API requests that import each row.
import type { SiteResponse } from '../../api/schemas.ts'
import { canSetEmail, saveEmail } from '../people/emails.ts'
import { type CannedRow, readCanned } from './canned-import.ts'
import type { Importer } from './import-sheet.tsx'
import { type PersonRow, readPeople } from './people-import.ts'

export const cannedImporter: Importer<CannedRow> = {
  title: 'csv.canned',
  description: 'csv.canned_hint',
  changes: ['canned'],
  read: readCanned,
  preview: ({ shortcut, text }) => [`/${shortcut}`, text],
  async write(site, { shortcut, text, team }) {
    await site.write('PUT', `canned/${encodeURIComponent(shortcut)}`, { text, team, mine: false }, { changes: [] })
    return null
  },
}

export const peopleImporter: Importer<PersonRow> = {
  title: 'csv.people',
  description: 'csv.people_hint',
  changes: ['agents', 'desk', 'agent-emails'],
  read: readPeople,
  preview: ({ name, displayName, role }) => [name, [displayName, role].filter(Boolean).join(' · ')],
  async write(site, { name, displayName, email, role, teams, skills, capacity }) {
    const noReload = { changes: [] }
    const { agent } = await site.write<SiteResponse<'MadeAgent'>>('POST', 'agents', { name, role }, noReload)
    if (displayName) await site.write('PUT', `agents/${agent}/profile`, { name: displayName }, noReload)
    if (email && canSetEmail(site, role)) await saveEmail(site, agent, email, [])
    if (role !== 'viewer') {
      const seat = { teams, skills, ...(capacity !== null && { capacity }) }
      await site.write('PUT', `seats/${agent}`, seat, noReload)
    }
    return (await site.write<SiteResponse<'MadeLink'>>('POST', `agents/${agent}/link`, undefined, noReload)).link
  },
}
