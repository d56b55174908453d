import { expect, test } from 'vitest'
import type { Person } from '../../api/types.ts'
import { addedMentions, findMentions, mentionsIn } from './mentions.ts'

const NAMES = { areed: 'Alder Reed', sam: 'Sam', xiaomei: '小美', 'kim.a': 'Kim Ash', 'kim.b': 'Kim Birch', old: 'Oak' }
const people: Person[] = Object.entries(NAMES).map(([login, name]) => ({
  agent: login,
  login,
  name,
  role: 'agent',
  suspended: login === 'old',
}))

test.each([
  ['@alder, @Alder and @ALDER REED', ['areed']],
  ['(@areed) @xiaomei.', ['areed', 'xiaomei']],
  ['请＠小美看一下，@sam也看看', ['xiaomei', 'sam']],
  ['**@Kim Birch** or @kim.a', ['kim.b', 'kim.a']],
  ['@Samuel @Sam_2 @Kim @Oak Sam', []],
  ['ann@sam.example https://a.example/@sam', []],
])('%s mentions %j', (text, agents) => {
  expect(mentionsIn(text, people)).toEqual(agents)
})

test('a name that matches nobody is reported with its range', () => {
  expect(findMentions('ask @Samuel, @Sam', people)).toMatchObject([
    { from: 4, to: 11, person: null },
    { from: 13, to: 17, person: { agent: 'sam' } },
  ])
})

test('an edit adds only the teammates that the note did not mention yet, each once', () => {
  expect([...addedMentions('@Sam look', '@sam, @Alder and @Alder, @nobody', people)]).toEqual([['areed', '@Alder']])
  expect(addedMentions('@Sam look', '', people).size).toBe(0)
})
