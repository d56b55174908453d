import { expect, it } from 'vitest'
import { loadConsoleTranslator } from '../../ui/console-words.ts'
import { rowFromConversation } from '../desk/inbox-row.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { previewText } from './row.tsx'

it('the preview skips a reply that was unsent', async () => {
  const site = new FakeSite()
  const { view, events } = site.add('s1')
  const t = await loadConsoleTranslator('en')
  const preview = () => previewText({ session: 's1', row: rowFromConversation(view, events) }, [], 'a1', t)
  site.agent('s1', 'Dear Dee')
  site.agent('s1', 'Wrong window')
  expect(preview()).toBe('You: Wrong window')
  site.append('s1', { kind: 'recalled', from: { kind: 'agent', id: 'a1' }, of: 2 })
  expect(preview()).toBe('You: Dear Dee')
})
