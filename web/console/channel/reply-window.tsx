import { useEffect, useState } from 'preact/hooks'
import type { ChannelLink } from '../../api/types.ts'
import { formatFutureTime } from '../format-time.ts'
import { countParts, windowState } from './limits.ts'
import { useChannelWords } from './words.ts'

const TICK_MS = 15_000

/** The platform's limits on replies, above the composer. `text` is the reply that is being written. */
export function ReplyWindow({ link, text }: { link: ChannelLink; text: string }) {
  const say = useChannelWords()
  const [, draw] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => draw(count => count + 1), TICK_MS)
    return () => clearInterval(timer)
  }, [])
  const now = Date.now()
  const state = windowState(link, now)
  const isOver = state === 'closed' || state === 'used'
  const n = link.messages_left
  const time = link.reply_until_ms ? formatFutureTime(link.reply_until_ms, say, now) : ''
  const left = n ? say(time ? 'window.left_until' : 'window.left', { n, time }) : time && say('window.until', { time })
  const parts = isOver ? 0 : countParts(link, text.trim())
  return (
    <div class="reply-window" role="status">
      {(isOver || left) && <p class={state === 'open' ? '' : 'is-ending'}>{isOver ? say(`window.${state}`) : left}</p>}
      {parts > 1 && <p class="is-ending">{say(n && parts > n ? 'window.too_long' : 'window.split')}</p>}
    </div>
  )
}
