// Shows how the open conversation was merged with others.
import { useEffect, useLayoutEffect } from 'preact/hooks'
import { layers } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { LogRows } from '../conversation/log.tsx'
import type { History } from '../conversation/use-histories.ts'
import type { Conversation } from '../desk/conversation.ts'
import { useEmails } from '../email-cards/emails.ts'
import { useScreen } from '../use-screen.ts'
import { useVisitorWords } from '../visitor/words.ts'
import { withoutMergeLines } from './merge-lines.ts'
import { moveDraft } from './move-draft.ts'
import { numberOf, useSummaries } from './summaries.ts'
import './tickets.css'

export { SourceDraft } from './source-drafts.tsx'

/** Points from a merged conversation to the one in which it continues. */
export function MergedBanner({ target }: { target: string }) {
  const t = useVisitorWords()
  const screen = useScreen()
  const number = numberOf(useSummaries([target])?.[0], t)
  return (
    <p class="banner">
      <Icon path={layers} size={16} />
      <span class="spacer">{t('merged.into', { number })}</span>
      <button type="button" class="btn small" onClick={() => screen.select(target)}>
        {t('merged.open', { number })}
      </button>
    </p>
  )
}

/** Explains why a merged conversation's draft cannot be sent, and moves it to the target once that is known. */
export function MergedReply({
  conversation,
  target,
}: {
  conversation: Conversation
  target: string | null | undefined
}) {
  const t = useVisitorWords()
  const screen = useScreen()
  const number = numberOf(useSummaries(target ? [target] : [])?.[0], t)
  // The merge of a resolved ticket does not change its row, so nothing else would load the target.
  useEffect(() => void (target || screen.desk.tickets.invalidate(conversation.session)), [target])
  const move = (to: string) => {
    moveDraft(screen.desk.drafts, conversation, to)
    screen.selectAndFocus(to)
  }
  return (
    <p class="hint blocked" role="alert">
      <span>{t('merged.not_sent', { number })}</span>
      {target && (
        <button type="button" class="btn small" onClick={() => move(target)}>
          {t('merged.move_draft', { number })}
        </button>
      )}
    </p>
  )
}

const TITLES = {
  source: 'merged.from',
  side: 'merged.from',
  target: 'merged.continued',
  earlier: 'merged.earlier',
} as const

/** The messages and notes of the other conversation. */
export function MergedHistory({ history: { session, kind } }: { history: History }) {
  const t = useVisitorWords()
  const { desk } = useScreen()
  const conversation = desk.conversation(session)
  const state = useStore(conversation)
  const emails = useEmails(state)
  const summary = useSummaries([session])?.[0]
  useLayoutEffect(() => void conversation.refresh(), [conversation])
  const title = t(TITLES[kind], { number: numberOf(summary, t) })
  const name = visitorName(conversation.row, session, t)
  return (
    <li class="merged-history">
      <details open>
        <summary>
          <b>{title}</b> <bdi>{sanitizeName(summary?.ticket.subject ?? '')}</bdi>
        </summary>
        <ol aria-label={title}>
          {state.isNotFound && <li class="activity">{t('empty.not_found')}</li>}
          {state.hasEarlier && (
            <li class="activity">
              <button type="button" class="btn ghost small" onClick={() => void conversation.loadEarlier()}>
                {t('visitor.show_more')}
              </button>
            </li>
          )}
          <LogRows
            conversation={conversation}
            state={{ ...state, items: withoutMergeLines(state.items) }}
            name={name}
            emails={emails}
            isMerged
            onCanned={ignore}
          />
        </ol>
      </details>
    </li>
  )
}

const ignore = () => {}
