import type { ComponentChildren } from 'preact'
import { down } from './action-icons.ts'
import { Icon } from './icon.tsx'
import './message-log.css'
import { useTranslator } from './translator.ts'
import type { useScroll } from './use-scroll.ts'

interface MessageLogProps {
  scroll: ReturnType<typeof useScroll>
  /** Screen readers do not announce older messages while they load. */
  isLoading: boolean
  /** Announced to screen readers, for example that someone is typing. */
  status: ComponentChildren
  /** The label of the button that scrolls to new messages. */
  jumpLabel: string
  /** List items. */
  children: ComponentChildren
}

/** The scrolling frame around the messages of a conversation. */
export function MessageLog({ scroll, isLoading, status, jumpLabel, children }: MessageLogProps) {
  const t = useTranslator()
  return (
    <div class="log-frame">
      <div
        ref={scroll.log}
        class="log"
        role="log"
        aria-label={t('chat.log')}
        aria-live={isLoading ? 'off' : 'polite'}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard
        tabIndex={0}
        onScroll={scroll.onScroll}
      >
        <ol>{children}</ol>
      </div>
      <p class="sr-only" role="status">
        {status}
      </p>
      {scroll.hasMore && (
        <button type="button" class="scroll-to-end" onClick={scroll.toEnd}>
          <Icon path={down} size={16} />
          {jumpLabel}
        </button>
      )}
    </div>
  )
}
