// What can be imported, and how a row becomes what it says.
import type { SiteResponse } from '../../api/schemas.ts'
import { canSetEmail, saveEmail } from '../people/emails.ts'
import { seatBody, seatOf } from '../people/people-data.ts'
import { type CannedRow, readCanned } from './canned-import.ts'
import type { Importer } from './import-sheet.tsx'
import { type PersonRow, readPeople } from './people-import.ts'

export const cannedImporter: Importer<CannedRow> = {
  title: 'csv.canned',
  about: 'csv.canned_why',
  changes: ['canned'],
  read: readCanned,
  draw: ({ shortcut, text }) => [`/${shortcut}`, text],
  async write(site, { shortcut, text, team }) {
    await site.write('PUT', `canned/${encodeURIComponent(shortcut)}`, { text, team }, { changes: [] })
    return null
  },
}

const CAPACITY = 6

export const peopleImporter: Importer<PersonRow> = {
  title: 'csv.people',
  about: 'csv.people_why',
  changes: ['agents', 'desk', 'agent-emails'],
  read: readPeople,
  draw: ({ name, shown, role }) => [name, [shown, role].filter(Boolean).join(' · ')],
  async write(site, { name, shown, email, role, teams, skills, capacity }) {
    const later = { changes: [] }
    const { agent } = await site.write<SiteResponse<'MadeAgent'>>('POST', 'agents', { name, role }, later)
    if (shown) await site.write('PUT', `agents/${agent}/profile`, { name: shown }, later)
    if (email && canSetEmail(site, role)) await saveEmail(site, agent, email, [])
    if (role !== 'viewer') {
      const seat = { ...seatOf(null, agent), teams, skills, capacity: capacity ?? CAPACITY }
      await site.write('PUT', `seats/${agent}`, seatBody(seat), later)
    }
    return (await site.write<SiteResponse<'MadeLink'>>('POST', `agents/${agent}/link`, undefined, later)).link
  },
}
