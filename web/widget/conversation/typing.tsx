import type { Agent, BotDraft } from '../../protocol/state.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { BotAvatar } from '../../ui/bot.tsx'
import { Markdown } from '../../ui/markdown.tsx'
import { closeOpenMarks } from '../../ui/markdown-parser.ts'
import { BotLabel } from './bot-label.tsx'

/** The typing indicator. Screen readers get a separate status text, next to the log. */
export function Typing({ agent }: { agent: Agent }) {
  return (
    <li class="message they is-last is-typing" aria-hidden="true">
      <div class="message-row">
        <Avatar size={28} id={agent.agent} name={agent.name} picture={agent.picture} />
        <Dots />
      </div>
    </li>
  )
}

/** A bot's answer while it is streamed. Screen readers skip it, and announce the complete message. */
export function BotTyping({ draft }: { draft: BotDraft }) {
  const text = closeOpenMarks(draft.text)
  return (
    <li class="message they is-first is-last is-streaming" aria-hidden="true" inert>
      <BotLabel bot={draft.bot} />
      <div class="message-row">
        <BotAvatar size={28} />
        {text.trim() ? (
          <div class="message-parts">
            <div class="bubble">
              <Markdown text={text} />
            </div>
          </div>
        ) : (
          <Dots />
        )}
      </div>
    </li>
  )
}

const Dots = () => (
  <span class="dots">
    <i />
    <i />
    <i />
  </span>
)
