import type { ConsoleTranslator } from '../../ui/console-words.ts'
import { personName, visitorName } from '../../ui/names.ts'
import { saveFile } from '../../ui/save-file.ts'
import type { Desk } from '../desk/desk.ts'

/** Downloads the transcript as an HTML page. */
export async function downloadTranscript(desk: Desk, session: string, t: ConsoleTranslator): Promise<void> {
  const isEncrypted = desk.conversation(session).state.items.some(item => 'encryption' in item)
  const loading = isEncrypted
    ? localTranscript(desk, session, t)
    : desk.api.getFile(`conversations/${session}/transcript`)
  const page = await loading.catch(() => null)
  if (page) saveFile(`${session.slice(0, 8)}.html`, page)
}

/** Builds the transcript in the browser. It omits notes, because transcripts are sent to customers. */
async function localTranscript(desk: Desk, session: string, t: ConsoleTranslator): Promise<Blob> {
  const conversation = desk.conversation(session)
  await conversation.loadBackTo(1)
  if (conversation.state.hasEarlier) throw new Error('the history is incomplete')
  const name = visitorName(conversation.row, session, t)
  const lines = conversation.state.items.flatMap(item => {
    if (item.kind !== 'message' || item.seq === null) return []
    const authors = {
      visitor: name,
      agent: personName(desk.state.people, item.agent),
      system: t('conversation.system'),
    }
    return { ...item, author: authors[item.from] }
  })
  return (await import('../../ui/transcript.ts')).buildTranscript(t('conversation.label', { name }), lines, t)
}
