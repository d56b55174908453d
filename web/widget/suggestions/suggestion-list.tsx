import { useTranslator } from '../../ui/translator.ts'
import './suggestions.css'
import { LIST_ID, type Suggestions } from './use-suggestions.ts'

/** Suggested questions above the text field, which keeps the focus. */
export function SuggestionList({ questions, at, pick }: Suggestions) {
  const title = useTranslator()('chat.suggestions')
  return (
    <>
      <p class="sr-only" role="status">
        {questions.length > 0 && `${title} (${questions.length})`}
      </p>
      {questions.length > 0 && (
        <div class="suggested-questions">
          <p aria-hidden="true">{title}</p>
          <div role="listbox" id={LIST_ID} aria-label={title}>
            {questions.map((question, index) => (
              <button
                type="button"
                role="option"
                key={index}
                id={`${LIST_ID}-${index}`}
                class="truncate"
                dir="auto"
                tabIndex={-1}
                aria-selected={index === at}
                onMouseDown={event => event.preventDefault()}
                onClick={() => pick(question)}
              >
                {question}
              </button>
            ))}
          </div>
        </div>
      )}
    </>
  )
}
