import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import type { TimelineItem } from '../desk/timeline.ts'
import { stateName } from '../list/chips.ts'
import { useScreen } from '../use-screen.ts'
import { useCustomerWords } from './words.ts'

const PREVIEW_CHARS_MAX = 200

interface Summary {
  /** The seq of the first message. */
  seq: number
  at: number
  text: string
  isClosed: boolean
  score: number | null
}

/** The conversations in a timeline, newest first. */
function summarize(items: readonly TimelineItem[]): Summary[] {
  const all: Summary[] = []
  for (const item of items) {
    const last = all[all.length - 1]
    if (item.kind === 'activity') {
      if (last && (item.activity === 'closed' || item.activity === 'reopened'))
        last.isClosed = item.activity === 'closed'
      if (last && item.activity === 'rated') last.score = item.event.score ?? null
    } else if (item.kind === 'message' && item.seq !== null && (!last || last.isClosed)) {
      const text = item.text || (item.files[0]?.name ?? '')
      all.push({ seq: item.seq, at: item.at, text, isClosed: false, score: null })
    }
  }
  return all.reverse()
}

interface Props {
  session: string
  title?: string
}

/** Links to the conversations of a session. */
export function ConversationHistory({ session, title }: Props) {
  const t = useCustomerWords()
  const conversation = useScreen().desk.conversation(session)
  const { view, items, hasEarlier } = useStore(conversation)
  if (!view) return null
  const all = summarize(items)
  const date = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'short' })
  if (all.length === 0 && !hasEarlier) return null
  return (
    <>
      {title && <h3 class="hint">{title}</h3>}
      <ul>
        {all.map(({ seq, at, text, isClosed, score }) => {
          const state = isClosed ? 'closed' : view.state
          return (
            <li key={seq}>
              <a href={`#all/${session}/${seq}`}>
                <span class="truncate" dir="auto">
                  {sanitizeName(text.slice(0, PREVIEW_CHARS_MAX))}
                </span>
                {score !== null && <span class="tag">{t('inbox.rated', { n: score })}</span>}
                <span class={state === 'closed' ? 'tag' : 'tag ok'}>{stateName(state, t)}</span>
                <span class="hint numeric">{date.format(at)}</span>
              </a>
            </li>
          )
        })}
      </ul>
      {hasEarlier && (
        <button type="button" class="btn small" onClick={() => void conversation.loadEarlier()}>
          {t('visitor.show_more')}
        </button>
      )}
    </>
  )
}
