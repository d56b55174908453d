// The available importers, and the API requests that import each row.
import { addTeammate, createLink } from '../people/add-teammate.ts'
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
  write(site, { name, displayName, email, role, teams, skills, capacity }) {
    const seat = { teams, skills, ...(capacity !== null && { capacity }) }
    return addTeammate(site, { name, displayName, email, role, seat }, [], agent => createLink(site, agent))
  },
}
