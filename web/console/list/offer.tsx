import { useRef } from 'preact/hooks'
import type { Offer as OfferData } from '../../protocol/agent-frames.ts'
import { useWords } from '../../ui/console-words.ts'
import { visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { formatWait } from '../format-time.ts'
import { KeyHint } from '../key-hint.tsx'
import { useNow, useScreen } from '../use-screen.ts'

const LAST_SECONDS = 10
const PREVIEW_CHARS_MAX = 300

/** Shows an offered conversation with a countdown. It never takes the focus. */
export function Offer({ offer, moreCount }: { offer: OfferData; moreCount: number }) {
  const t = useWords()
  const screen = useScreen()
  const conversation = screen.desk.conversation(offer.session)
  // Subscribe, so that the offer re-renders when the conversation has loaded.
  useStore(conversation)
  useStore(screen.lists)
  const now = useNow(1000)
  const left_ms = Math.max(0, offer.until - screen.desk.api.skewMs - now)
  const total_ms = useRef(Math.max(left_ms, 1))
  const left = Math.ceil(left_ms / 1000)
  const { row } = conversation
  const name = visitorName(row, offer.session, t)
  return (
    <section class="offer" aria-label={t('offer.title', { name })}>
      <p class="sr-only" role="alert">
        {row && t('offer.announcement', { name })}
      </p>
      <p class="sr-only" role="status">
        {left <= LAST_SECONDS && left > 0 && t('offer.seconds_left', { n: LAST_SECONDS })}
      </p>
      <div class="offer-header">
        <span class="countdown" aria-hidden="true">
          <svg viewBox="0 0 32 32" aria-hidden="true">
            <circle cx="16" cy="16" r="14" />
            <circle
              cx="16"
              cy="16"
              r="14"
              pathLength={100}
              stroke-dasharray={`${Math.min(100, (100 * left_ms) / total_ms.current)} 100`}
            />
          </svg>
          {left}
        </span>
        <div class="offer-visitor">
          <h2 class="truncate" dir="auto">
            {t('offer.title', { name })}
          </h2>
          <p class="truncate">
            {[
              screen.lists.teamOf(offer.session),
              row?.waitingSince && t('inbox.waiting_for', { time: formatWait(row.waitingSince, now, t) }),
              moreCount > 0 && t('offer.more_queued', { n: moreCount }),
            ]
              .filter(Boolean)
              .join(' · ')}
          </p>
        </div>
      </div>
      {row?.lastQuestion && (
        <p class="offer-preview" dir="auto">
          {row.lastQuestion.slice(0, PREVIEW_CHARS_MAX)}
        </p>
      )}
      <div class="offer-actions">
        <button type="button" class="btn primary" onClick={() => void screen.accept()}>
          {t('offer.accept')} <KeyHint of="A" />
        </button>
        <button type="button" class="btn" onClick={() => screen.decline()}>
          {t('offer.decline')}
        </button>
      </div>
    </section>
  )
}
