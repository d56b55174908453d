import { useEffect, useRef } from 'preact/hooks'
import { useWords } from '../../ui/console-words.ts'
import { useAssistCall, useHasAssist } from '../use-assist.ts'

interface TransferNoteProps {
  session: string
  note: string
  /** False if the node cannot read the conversation. */
  canSummarize: boolean
  onChange: (note: string) => void
}

/**
 * The private note of a transfer. With assist, a summary prefills it unless the agent types first.
 * Until the summary is complete it is only the placeholder, so a transfer never waits for it or sends half of it.
 */
export function TransferNote({ session, note, canSummarize, onChange }: TransferNoteProps) {
  const t = useWords()
  const hasAssist = useHasAssist() && canSummarize
  const { call, start, cancel } = useAssistCall(session)
  const hasTyped = useRef(false)
  useEffect(() => {
    if (hasAssist && !hasTyped.current) void start({ task: 'summary' }, onChange)
  }, [hasAssist])
  return (
    <div class="picker-footer">
      <textarea
        class="input"
        rows={hasAssist ? 4 : 2}
        dir="auto"
        aria-label={t('transfer.note')}
        placeholder={(call?.status === 'running' && call.text) || t('transfer.note')}
        value={note}
        onInput={event => {
          hasTyped.current = true
          cancel()
          onChange(event.currentTarget.value)
        }}
      />
      {hasAssist && (
        <p class="hint summary-status" role="status">
          {call && t(`assist.summary_${call.status}`)}
        </p>
      )}
    </div>
  )
}
