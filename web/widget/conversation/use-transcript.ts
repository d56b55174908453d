import { useEffect, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import { saveFile } from '../../ui/save-file.ts'
import type { Key } from '../../ui/words.ts'

const TOLD_MS = 6000

export interface Transcript {
  /** What came of it, for a few seconds. */
  told: Key | null
  save: (name: string) => void
  mail: () => void
}

/** Gives the visitor what was said: as a page to keep, or by e-mail. */
export function useTranscript(chat: ChatActions): Transcript {
  const [told, setTold] = useState<Key | null>(null)
  useEffect(() => {
    const timer = setTimeout(() => setTold(null), TOLD_MS)
    return () => clearTimeout(timer)
  }, [told])
  const later = () => setTold('end.later')
  return {
    told,
    save: name => void chat.transcript('html').then(page => saveFile(name, page), later),
    mail: () =>
      void chat.mailTranscript().then(result => {
        setTold(result === 'sent' ? 'end.mailed' : result === 'no_address' ? 'end.no_address' : 'end.later')
      }, later),
  }
}
