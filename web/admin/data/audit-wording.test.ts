import { expect, it, vi } from 'vitest'
import { describeChanges } from '../../ui/audit/changes.ts'
import { setTranslator } from '../../ui/translator.ts'
import { loadAdminTranslator } from '../words.ts'
import { useFormWords as formWords, wordingOf } from './audit-wording.ts'

vi.mock('preact/hooks', () => ({}))

async function describe(locale: string, target: string) {
  setTranslator(await loadAdminTranslator(locale))
  const nameOf = (kind: string) => (kind === 'team' ? 'Sales' : undefined)
  return describeChanges({ target }, nameOf, locale, wordingOf(target, formWords())).join('; ')
}

it.each([
  ['automations/a {"trigger":[null,"visitor_message"],"when":[]}', 'When: A customer writes; Conditions: changed'],
  ['automations/a {"when":[["subject"],["subject","state"]]}', 'Conditions: Subject → Subject, Status'],
  ['automations/a {"after_s":[3600,259200]}', 'For how long: 1 hour → 3 days'],
  ['macros/a {"actions.2.priority":["high","urgent"]}', 'Set priority (Step 2): High → Urgent'],
  ['macros/a {"actions.1.transfer.team":[null,"t2"]}', 'Transfer to team: Sales'],
  ['triggers/a {"again":["once",{"days":7}]}', 'Frequency: Once per visitor → (Days between messages: 7)'],
  ['agents/a2/role {"role":["agent","admin"]}', 'Role: Agent → Admin'],
  ['settings {"identity":["optional","required"]}', 'Require identity verification: Off → On'],
  [
    'appearance {"greeting.en":["Hi","Hello"],"corner":["right","left"]}',
    'Greeting (en): Hi → Hello; Position: Right → Left',
  ],
  ['appearance {"hide_agents":[false,true]}', 'Show your teammates before a chat starts: On → Off'],
  ['rules {"hours.week":[null,[{"day":"mon","from":"09:00","to":"17:00"}]]}', 'Business hours: Mon 09:00 to 17:00'],
  ['rules {"hours.days":[[],[{"date":"2030-01-01"}]]}', 'Holidays and special hours: none → 2030-01-01 Closed'],
  [
    'sla {"teams":[null,[{"team":"t2","first_response_seconds":120,"next_response_seconds":null}]]}',
    'Targets by team: (Team: Sales, First response within: 2 minutes)',
  ],
  [
    'channel-accounts/a {"platform":[null,"email"],"fields.quoting":[null,"on"],"fields.folders":[null,"off"],"secrets":[],"callback_path":[],"left_out_dropped":[null,0],"credentials":[]}',
    'Platform: Email; Read Sent and Junk: Off; Credentials: changed',
  ],
  [
    'channel-accounts/a {"fields.quoting":[null,"on"],"fields.sender_name":[],"folders.sent":[false,true],"error.text":[]}',
    'Quote the answered email: On; Sender name: changed',
  ],
  ['channel-accounts/a {"fields.link_users":["on",null]}', 'Link users to customers: On → none'],
  ['channel-accounts/a {"secrets":[]}', 'Credentials: changed'],
])("describes %s in its form's words", async (request, expected) => {
  expect(await describe('en', `/v1/${request}`)).toBe(expected)
  expect((await describe('zh-CN', `/v1/${request}`)).replace(/Sales|Hello/g, '')).not.toMatch(/[a-z]{3}/i)
})

it('shows an unknown field or choice as the API does', async () => {
  const target = '/v1/automations/a {"trigger":[null,"constructor"],"new_field":[1,2]}'
  expect(await describe('en', target)).toBe('When: constructor; new_field: 1 → 2')
})
