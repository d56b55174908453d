// States with malicious text in every place that shows user content: `malicious 0`, `malicious 1` and so on.
import { TEXTS } from '../../ui/testing/malicious-texts.ts'
import type { FakeSite } from '../testing/fake-site.ts'
import { online, type State } from './states.ts'

function fill(site: FakeSite, text: string) {
  site.people = ['a1', 'a2'].map(agent => ({ agent, name: text, role: 'supervisor', suspended: false }))
  site.desk = { ...site.desk, teams: [{ team: 't1', name: text }] }
  site.views = [{ name: text, filters: {}, mine: true }]
  site.canned = [{ shortcut: text.slice(0, 64), text, team: 't1', mine: false }]
  site.entries = [{ entry: text, answer: text, score: 1, agents_only: true }]
  site.attributes = [{ whose: 'visitor', name: 'plan', type: 'text', title: text, options: [] }]
  const attributes = { visitor: { plan: text, [text]: text }, conversation: {} }
  site.add('s1', { name: text, email: text, language: text, [text]: text }, { labels: [text], attributes })
  site.visitor('s1', text)
  site.assign('s1', 'a2')
  site.assign('s1')
  const file = { id: 'f1', name: text, type: text, bytes: 1, url: 'javascript:window.harmed=1' }
  const picture = { ...file, id: 'f2', width: 1, height: 30_000, thumbnail: 'javascript:window.harmed=1' }
  const visitor = { kind: 'visitor', id: 'v' } as const
  const agent = { kind: 'agent', id: 'a2' } as const
  site.append('s1', { kind: 'message', from: visitor, text, attachments: [file, picture], reply_to: 1 })
  site.append('s1', { kind: 'reaction', from: visitor, of: 1, emoji: text.slice(0, 16) })
  site.append('s1', { kind: 'note', from: agent, text: `@${text} ${text}`, mentions: ['a1'] })
  site.append('s1', { kind: 'message', from: { kind: 'system' }, text, choices: [text, 'short'] })
  site.append('s1', { kind: 'prompt', from: { kind: 'system' }, name: text, text })
  site.append('s1', { kind: 'label', from: agent, label: text })
  site.append('s1', { kind: 'attribute', from: agent, name: text, value: text })
  site.append('s1', { kind: 'rated', from: visitor, score: 1, comment: text })
  site.append('s1', { kind: 'attribute', by: { kind: 'system' }, name: text, value: text })
  const record = { step: text, entries: [text], confidence: 1, question_seq: 1, steps: [text] }
  const bot = { id: 'b1', name: text }
  site.append('s1', { kind: 'message', from: { kind: 'system' }, bot, text: `- **${text}** [a](${text})` })
  site.append('s1', { kind: 'note', from: { kind: 'system' }, bot: { ...bot, record: { ...record, handoff: 'llm' } } })
  site.botNote('s1', text)
  site.assign('s1')
  const page = { url: 'javascript:window.harmed=1', title: text, at_ms: Date.now() }
  const visit = { trail: [page], referrer: text, visits: 1 }
  site.online = [online('s1', { visit, browser: text, system: text, country: text, city: text })]
  site.visitor('s2', text)
  site.offer('s2')
}

export const malicious: Record<string, State> = Object.fromEntries(
  TEXTS.map((text, at) => [
    `malicious ${at}`,
    {
      site: site => fill(site, text),
      act(screen, site) {
        screen.select('s1')
        const from = { kind: 'visitor', id: 'v' } as const
        site.push({ typing: { session: 's1', from, on: true, draft: text } })
      },
    },
  ]),
)
