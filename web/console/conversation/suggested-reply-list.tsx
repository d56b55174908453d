import type { SuggestedReply } from '../../api/types.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { toPlainText } from '../../ui/markdown-parser.ts'
import { sanitizeName } from '../../ui/text.ts'
import { usePartWords } from './part-words.ts'
import type { SuggestedReplies } from './use-suggested-replies.ts'

interface SuggestedReplyListProps {
  replies: SuggestedReplies
  onPick: (reply: SuggestedReply) => void
  onHide: () => void
}

/** Lists suggested replies inside the composer. They appear automatically, and a popup would cover the question. */
export function SuggestedReplyList({ replies, onPick, onHide }: SuggestedReplyListProps) {
  const t = usePartWords()
  return (
    <div class="suggested-replies">
      <p class="suggested-title">
        <span class="spacer">{t('composer.suggested')}</span>
        <span class="suggested-key" aria-hidden="true">
          <kbd>Tab</kbd> {t('composer.key_insert')}
        </span>
        <button type="button" class="icon-button small" aria-label={t('composer.hide_suggested')} onClick={onHide}>
          <Icon path={close} size={14} />
        </button>
      </p>
      <div role="listbox" id="suggestions" aria-label={t('composer.suggested')}>
        {replies.choices.map((reply, at) => (
          // biome-ignore lint/a11y/useKeyWithClickEvents: the text field handles the keys
          // biome-ignore lint/a11y/useFocusableInteractive: the text field keeps the focus
          <div
            key={reply.entry}
            id={`suggestion-${at}`}
            class={`option ${at === replies.at ? 'active' : ''}`}
            role="option"
            aria-selected={at === replies.at}
            title={toPlainText(reply.answer)}
            onPointerDown={event => event.preventDefault()}
            onClick={() => onPick(reply)}
          >
            <b class="truncate" dir="auto">
              {sanitizeName(reply.entry)}
            </b>
            <span class="truncate" dir="auto">
              {toPlainText(reply.answer).slice(0, 200)}
            </span>
            {reply.agents_only && <span class="tag warn">{t('composer.agents_only')}</span>}
          </div>
        ))}
      </div>
    </div>
  )
}
