import { useEffect, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { ChatState } from '../../protocol/state.ts'
import { saveFile } from '../../ui/save-file.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Key, Translator } from '../../ui/words.ts'
import { agentName } from '../agent-name.ts'

const NOTICE_MS = 6000

export interface Transcript {
  /** The result of the last action, which is shown for a few seconds. */
  notice: Key | null
  save: (name: string) => void
  /** Null unless the site sends email and the visitor has a verified address. */
  mail: (() => void) | null
}

/** Lets the visitor download the transcript or have it emailed. */
export function useTranscript(chat: ChatActions, { site, visitor, conversation, items }: ChatState): Transcript {
  const t = useTranslator()
  const isEncrypted = items.some(item => 'encryption' in item)
  const [canMail, setCanMail] = useState(false)
  const [notice, setNotice] = useState<Key | null>(null)
  useEffect(() => {
    const timer = setTimeout(() => setNotice(null), NOTICE_MS)
    return () => clearTimeout(timer)
  }, [notice])
  // An agent may add the address during the conversation, so this is checked again when the conversation ends.
  useEffect(() => {
    if (site.emailsTranscripts && visitor) chat.canMailTranscript().then(setCanMail, () => {})
  }, [site.emailsTranscripts, visitor?.session, conversation?.state])
  const reportFailure = () => setNotice('end.later')
  const mail = () =>
    void chat.mailTranscript().then(result => {
      setNotice(result === 'sent' ? 'end.mailed' : result === 'no_address' ? 'end.no_address' : 'end.later')
    }, reportFailure)
  return {
    notice,
    save: name =>
      void (isEncrypted ? localTranscript(chat, t) : chat.transcript('html')).then(
        page => saveFile(name, page),
        reportFailure,
      ),
    mail: canMail && !isEncrypted ? mail : null,
  }
}

async function localTranscript(chat: ChatActions, t: Translator): Promise<Blob> {
  while (chat.state.hasEarlier) {
    const before = chat.state.items
    await chat.loadEarlier()
    if (chat.state.hasEarlier && chat.state.items === before) throw new Error('the history is incomplete')
  }
  const { items, site } = chat.state
  const lines = items.flatMap(item =>
    item.kind === 'message' && item.delivery !== 'sending' && item.delivery !== 'failed'
      ? { ...item, author: item.from === 'visitor' ? t('chat.you') : agentName(item.agent, site, t) }
      : [],
  )
  const { buildTranscript } = await import('../../ui/transcript.ts')
  return buildTranscript(t('chat.title', { name: agentName(null, site, t) }), lines, t)
}
