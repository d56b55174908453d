import { check } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useTranslator } from '../../ui/translator.ts'

interface ChoicesProps {
  choices: readonly string[]
  picked?: string | null
  /** Missing: it is too late to choose. */
  onPick?: (choice: string) => void
}

/** Answers to a question: buttons above the composer, and later below the question, where the chosen one is marked. */
export function Choices({ choices, picked, onPick }: ChoicesProps) {
  const say = useTranslator()
  // They were read out when they could be chosen.
  const quiet = onPick ? {} : ({ 'aria-live': 'off' } as const)
  return (
    <ul class={`choices ${onPick ? '' : 'are-over'}`} aria-label={say('talk.choices')} {...quiet}>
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
