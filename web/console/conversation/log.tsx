import { useRef } from 'preact/hooks'
import { botName } from '../../ui/bot.tsx'
import { useWords } from '../../ui/console-words.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { closeOpenMarks, plainTextOf } from '../../ui/markdown-parser.ts'
import { MessageLog } from '../../ui/message-log.tsx'
import { shortName } from '../../ui/names.ts'
import { RichText } from '../../ui/rich-text.tsx'
import { timeFormats } from '../../ui/times.ts'
import { useScroll } from '../../ui/use-scroll.ts'
import type { Conversation, ConversationState } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { useDesk } from '../use-screen.ts'
import { ActivityRow } from './activity-row.tsx'
import './log.css'
import { Message } from './message.tsx'
import { buildThread } from './thread.ts'
import { type MessageTarget, useFoundMessage } from './use-found-message.ts'

interface LogProps {
  talk: Conversation
  state: ConversationState
  name: string
  target: MessageTarget
  onCanned: (text: string) => void
}

/** Everything that was said and done, oldest first. */
export function Log({ talk, state, name, target, onCanned }: LogProps) {
  const say = useWords()
  const { me, people, attributes } = useDesk()
  const { items, visitorDraft, botDraft } = state
  const parts = buildThread(items, me.agent)
  const bySeq = new Map(items.map(item => [item.seq, item]))
  const last = items.at(-1)
  const isSaidNow = last?.kind !== 'happened' && last?.delivery === 'sending'
  const asked = useRef<string | undefined>(undefined)
  const scroll = useScroll(items[0]?.key, last?.key, isSaidNow, () => {
    // Each page is asked for once, however often the log is drawn.
    if (!state.hasEarlier || state.isLoading || asked.current === items[0]?.key) return
    asked.current = items[0]?.key
    void talk.loadEarlier()
  })
  const found = useFoundMessage(talk, target, scroll)
  const quotedBy = ({ replyTo }: MessageItem) => {
    const quoted = replyTo === null ? undefined : bySeq.get(replyTo)
    return quoted && quoted.kind !== 'happened' ? plainTextOf(quoted) : undefined
  }
  return (
    <MessageLog
      scroll={scroll}
      isLoading={state.isLoading}
      status={visitorDraft !== null && say('talk.hides')}
      jumpLabel={say('talk.to_end')}
    >
      {state.view && items.length === 0 && <li class="sys">{say('talk.unwritten')}</li>}
      {parts.map(part =>
        part.kind === 'day' ? (
          <li key={part.key} class="day">
            {timeFormats(say.locale).day(part.at)}
          </li>
        ) : part.kind === 'happened' ? (
          <ActivityRow
            key={part.key}
            item={part.item}
            people={people}
            attributes={attributes}
            me={me.agent}
            visitor={name}
          />
        ) : (
          <Message
            key={part.key}
            item={part.item}
            isLast={part.isLast}
            hasState={part.hasState}
            people={people}
            me={me.agent}
            visitor={name}
            quoted={quotedBy(part.item)}
            talk={talk}
            canWrite={talk.isMine}
            link={state.view?.link}
            isPlain={state.isEncrypted === true && part.item.seq !== null && !part.item.encryption}
            isFound={part.item.seq === found}
            onCanned={onCanned}
          />
        ),
      )}
      {botDraft && (
        <li class="said me is-draft" aria-hidden="true" inert>
          <div class="m">{botDraft.text ? <Markdown text={closeOpenMarks(botDraft.text)} /> : '…'}</div>
          <p class="meta">{say('talk.wrote', { name: botName(botDraft.bot) })}</p>
        </li>
      )}
      {visitorDraft !== null && (
        <li class="said they is-draft" aria-hidden="true">
          <div class="m">
            {visitorDraft ? <RichText text={visitorDraft} /> : '…'}
            <i class="caret" />
          </div>
          <p class="meta">{say('talk.wrote', { name: shortName(name) })}</p>
        </li>
      )}
    </MessageLog>
  )
}
