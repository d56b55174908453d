import { useEffect } from 'preact/hooks'
import { useAssistCall } from '../use-assist.ts'
import { AssistError } from './assist-menu.tsx'
import { usePartWords } from './part-words.ts'

/** A visitor's message in the agent's language. It is not stored. */
export function Translation({ session, text, onClose }: { session: string; text: string; onClose: () => void }) {
  const t = usePartWords()
  const { call, start } = useAssistCall(session)
  useEffect(() => void start({ task: 'translate', text, language: t.language }), [text])
  const isRunning = !call || call.status === 'running'
  return (
    <div class="translation">
      {call?.status === 'failed' ? (
        <AssistError detail={call.detail} />
      ) : (
        // The key changes when the translation is complete, so that screen readers announce it once.
        <p key={call?.status} class="message-bubble" aria-hidden={isRunning}>
          <span class="text" dir="auto">
            {call?.text || '…'}
          </span>
        </p>
      )}
      <p class="meta">
        {call?.status !== 'failed' && `${t(isRunning ? 'assist.translating' : 'assist.translated')} · `}
        <button type="button" onClick={onClose}>
          {t(isRunning ? 'cancel' : 'assist.hide')}
        </button>
      </p>
    </div>
  )
}
