import { expect, it } from 'vitest'
import { loadConsoleTranslator } from '../../ui/console-words.ts'
import { rowFromConversation } from '../desk/inbox-row.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { previewText } from './row.tsx'

it('the preview says that the last reply was unsent', async () => {
  const site = new FakeSite()
  const { view, events } = site.add('s1')
  const t = await loadConsoleTranslator('en')
  const preview = () => previewText({ session: 's1', row: rowFromConversation(view, events) }, [], 'a1', t)
  site.agent('s1', 'Dear Dee')
  expect(preview()).toBe('You: Dear Dee')
  site.append('s1', { kind: 'recalled', of: 1 })
  expect(preview()).toBe('You: Message unsent')
})
