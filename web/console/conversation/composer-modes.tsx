import type { ComponentChildren } from 'preact'
import { reply } from '../../ui/action-icons.ts'
import { note } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { useScreen } from '../use-screen.ts'
import type { ComposerState } from './use-composer-state.ts'

const offersReply = ({ canReply, hasReply, field }: ComposerState) => canReply || hasReply || field !== 'note'

/** The first line of a chat's composer, which switches between reply and note. */
export function ChatModes({ composer, children }: { composer: ComposerState; children: ComponentChildren }) {
  const t = useWords()
  const screen = useScreen()
  const isNote = composer.field === 'note'
  return (
    <div class="composer-modes">
      {offersReply(composer) && (
        <button type="button" aria-pressed={!isNote} onClick={() => screen.write('reply')}>
          {t('composer.reply')}
        </button>
      )}
      <button type="button" aria-pressed={isNote} onClick={() => screen.write('note')}>
        {t('composer.note')}
      </button>
      {isNote && <span class="team-only truncate">{t('composer.team_only')}</span>}
      {children}
    </div>
  )
}

/** The first line of an email's composer. `children` are the recipients, which a note never shows. */
export function EmailModes({ composer, children }: { composer: ComposerState; children: ComponentChildren }) {
  const t = useWords()
  const screen = useScreen()
  const isNote = composer.field === 'note'
  return (
    <>
      {isNote ? (
        <p class="envelope-bar">
          <span class="envelope-mode">
            <Icon path={note} size={14} />
            {t('composer.note')}
          </span>
          <span class="team-only truncate">{t('composer.team_only')}</span>
        </p>
      ) : (
        children
      )}
      {offersReply(composer) && (
        <button type="button" class="switch-mode" onClick={() => screen.write(isNote ? 'reply' : 'note')}>
          <Icon path={isNote ? reply : note} size={14} flips={isNote} />
          {t(isNote ? 'composer.reply' : 'composer.note')}
        </button>
      )}
    </>
  )
}
