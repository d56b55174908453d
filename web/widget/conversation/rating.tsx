import { useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { Conversation, FormValues } from '../../protocol/state.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'
import './rating.css'

const COMMENT_MAX = 600
const EYES = 'M13 15v.5M23 15v.5'
const FACES: readonly { score: number; word: Key; path: string }[] = [
  { score: 1, word: 'rating.1', path: `${EYES}M12 25c1.6-3 3.6-4.5 6-4.5s4.4 1.5 6 4.5` },
  { score: 2, word: 'rating.2', path: `${EYES}M13 24c1.4-1.6 3-2.3 5-2.3s3.6.7 5 2.3` },
  { score: 3, word: 'rating.3', path: `${EYES}M13 22.8h10` },
  { score: 4, word: 'rating.4', path: `${EYES}M12.5 21.5c1.4 1.9 3.2 2.8 5.5 2.8s4.1-.9 5.5-2.8` },
  { score: 5, word: 'rating.5', path: `${EYES}M11 20h14c-.6 3.6-3.3 5.8-7 5.8s-6.4-2.2-7-5.8Z` },
]

interface RatingProps {
  chat: ChatActions
  conversation: Conversation
  /** The unsent comment, which may be for an earlier conversation. */
  saved: FormValues | undefined
  /** False in an encrypted conversation, because comments are not encrypted. */
  canComment: boolean
}

/** Asks for a rating, with five faces and a comment. A face is submitted when it is pressed, and the last one wins. */
export function Rating({ chat, conversation, saved, canComment }: RatingProps) {
  const t = useTranslator()
  const submitted = conversation.rating
  // The conversation's key depends on how much of it has loaded.
  const of = String(conversation.lastAt)
  const unsent = saved?.of === of ? saved : undefined
  const [chosen, setScore] = useState(0)
  const score = chosen || (submitted?.score ?? Number(unsent?.score ?? 0))
  const comment = unsent?.comment ?? submitted?.comment ?? ''
  const [isChanging, setChanging] = useState(false)
  const choose = (next: number) => {
    setScore(next)
    setChanging(true)
    chat.rate(next, submitted?.comment || undefined)
  }
  if (submitted && !isChanging && !unsent) {
    return (
      <li class="rating is-rated">
        <Face path={FACES[submitted.score - 1]?.path ?? ''} />
        <strong role="status">{t('rating.thanks')}</strong>
        <button type="button" class="btn ghost" onClick={() => setChanging(true)}>
          {t('rating.change')}
        </button>
      </li>
    )
  }
  return (
    <li class="rating">
      <form
        onSubmit={event => {
          event.preventDefault()
          if (comment.trim() !== (submitted?.comment ?? '')) chat.rate(score, comment.trim() || undefined)
          chat.setForm('rating')
          setChanging(false)
        }}
      >
        <fieldset>
          <legend>{t('rating.title')}</legend>
          <div class="rating-faces">
            {FACES.map(face => (
              <label key={face.score} class={face.score === score ? 'active' : ''}>
                <input
                  type="radio"
                  name="score"
                  value={face.score}
                  checked={face.score === score}
                  onChange={() => choose(face.score)}
                />
                <Face path={face.path} />
                {t(face.word)}
              </label>
            ))}
          </div>
        </fieldset>
        {score > 0 && (
          <>
            {canComment && (
              <textarea
                class="input"
                rows={2}
                dir="auto"
                maxLength={COMMENT_MAX}
                aria-label={t('rating.comment')}
                placeholder={t('rating.comment')}
                value={comment}
                onInput={event =>
                  chat.setForm('rating', { of, score: String(score), comment: event.currentTarget.value })
                }
              />
            )}
            <button type="submit" class="btn primary">
              {t('chat.send')}
            </button>
          </>
        )}
      </form>
    </li>
  )
}

const Face = ({ path }: { path: string }) => (
  <svg viewBox="0 0 36 36" aria-hidden="true">
    <circle cx="18" cy="18" r="14" />
    <path d={path} />
  </svg>
)
