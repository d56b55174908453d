import { Alert } from '../../ui/alert.tsx'
import type { Problem } from '../site/problem.ts'
import { type AdminKey, useWords } from '../words.ts'

interface ErrorMessageProps {
  problem: Problem | null
  /** Replaces "Couldn't save your changes" and "This conflicts", for a request that is not a form being saved. */
  text?: AdminKey
  onNewer?: () => void
}

/** Shows an error, the suggested next step and the server's detail message. */
export function ErrorMessage({ problem, text, onNewer }: ErrorMessageProps) {
  const say = useWords()
  const isRejected = problem?.text === 'bad.wrong' || problem?.text === 'bad.taken'
  return (
    <Alert text={problem && say(text && isRejected ? text : problem.text)} detail={problem?.detail}>
      {problem?.status === 412 && onNewer && (
        <button type="button" class="btn small" onClick={onNewer}>
          {say('bad.newer')}
        </button>
      )}
    </Alert>
  )
}

/** Replaces the whole page when it fails to load. */
export function LoadError({ problem, onRetry }: { problem: Problem; onRetry: () => void }) {
  const say = useWords()
  return (
    <main class="not-yours">
      <ErrorMessage problem={problem} />
      <button type="button" class="btn main" onClick={onRetry}>
        {say('again')}
      </button>
    </main>
  )
}

/** Shows whether a change is being saved or has been saved. */
export function SaveIndicator({ state }: { state: 'idle' | 'busy' | 'done' }) {
  const say = useWords()
  return (
    <span class="quiet saved-mark" role="status">
      {state !== 'idle' && say(state === 'busy' ? 'do.saving' : 'do.saved')}
    </span>
  )
}
