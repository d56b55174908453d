import { check } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useTranslator } from '../../ui/translator.ts'

interface ChoicesProps {
  choices: readonly string[]
  picked?: string | null
  /** Omitted if the choices can no longer be picked. */
  onPick?: (choice: string) => void
}

/**
 * Shows the choices of a question: first as buttons above the composer, and later below the question, with the chosen
 * one marked.
 */
export function Choices({ choices, picked, onPick }: ChoicesProps) {
  const t = useTranslator()
  // Screen readers have already announced the choices while they were active.
  const quiet = onPick ? {} : ({ 'aria-live': 'off' } as const)
  return (
    <ul class={`choices ${onPick ? '' : 'is-answered'}`} aria-label={t('chat.choices')} {...quiet}>
      {choices.map((choice, at) => (
        <li key={at}>
          <button
            type="button"
            disabled={!onPick}
            aria-pressed={onPick ? undefined : choice === picked}
            onClick={() => onPick?.(choice)}
          >
            {choice === picked && <Icon path={check} size={14} />}
            <span dir="auto">{choice}</span>
          </button>
        </li>
      ))}
    </ul>
  )
}
