import { Alert } from '../../ui/alert.tsx'
import type { Problem } from '../site/problem.ts'
import { type AdminKey, useWords } from '../words.ts'

interface ErrorMessageProps {
  problem: Problem | null
  /** Replaces the default texts for invalid input and conflicts, which assume that a form was being saved. */
  text?: AdminKey
  onLoadLatest?: () => void
}

/** Shows an error, the suggested next step and the server's detail message. */
export function ErrorMessage({ problem, text, onLoadLatest }: ErrorMessageProps) {
  const t = useWords()
  const isRejected = problem?.text === 'error.invalid' || problem?.text === 'error.conflict'
  return (
    <Alert text={problem && t(text && isRejected ? text : problem.text)} detail={problem?.detail}>
      {problem?.status === 412 && onLoadLatest && (
        <button type="button" class="btn small" onClick={onLoadLatest}>
          {t('error.load_latest')}
        </button>
      )}
    </Alert>
  )
}

/** Replaces the whole page when it fails to load. */
export function LoadError({ problem, onRetry }: { problem: Problem; onRetry: () => void }) {
  const t = useWords()
  return (
    <main class="access-denied">
      <ErrorMessage problem={problem} />
      <button type="button" class="btn primary" onClick={onRetry}>
        {t('retry')}
      </button>
    </main>
  )
}

/** Shows whether a change is being saved or has been saved. */
export function SaveIndicator({ state }: { state: 'idle' | 'busy' | 'done' }) {
  const t = useWords()
  return (
    <span class="muted saved-mark" role="status">
      {state !== 'idle' && t(state === 'busy' ? 'action.saving' : 'action.saved')}
    </span>
  )
}
