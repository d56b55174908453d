import { FILES_MAX } from '../../protocol/actions.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { plainTextOf } from '../../ui/markdown-parser.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useScreen } from '../use-screen.ts'
import type { ComposerState } from './use-composer-state.ts'

/** Shows which message the agent is replying to or editing. */
export function TargetBar({ composer: { target, selectTarget }, name }: { composer: ComposerState; name: string }) {
  const t = useWords()
  if (!target) return null
  return (
    <p class="reply-target">
      <span class="truncate">
        {target.kind === 'edit' ? t('message.editing') : t('message.replying', { name })}
        {target.kind === 'quote' && <span dir="auto"> {plainTextOf(target.item).slice(0, 100)}</span>}
      </span>
      <button type="button" class="icon-button small" aria-label={t('cancel')} onClick={() => selectTarget(null)}>
        <Icon path={close} size={14} />
      </button>
    </p>
  )
}

interface ComposerProblemsProps {
  composer: ComposerState
  hasTooManyFiles: boolean
  /** A variable of a canned reply that has no value. */
  unfilled: string | undefined
}

export function ComposerProblems({ composer, hasTooManyFiles, unfilled }: ComposerProblemsProps) {
  const t = useWords()
  const problems = [
    hasTooManyFiles && t('file.many', { n: FILES_MAX }),
    unfilled && t('composer.missing_variable', { variable: unfilled }),
    composer.problem && t(composer.problem),
  ]
  return (
    <>
      {composer.lostFiles.length > 0 && (
        <p class="reply-target" role="alert">
          <span class="hint error">
            {t('composer.lost_files', { names: composer.lostFiles.map(sanitizeName).join(', ') })}
          </span>
          <button
            type="button"
            class="icon-button small"
            aria-label={t('composer.dismiss')}
            onClick={composer.dismissLostFiles}
          >
            <Icon path={close} size={14} />
          </button>
        </p>
      )}
      {problems.filter(Boolean).map((text, at) => (
        <p key={at} class="hint error" role="alert">
          {text}
        </p>
      ))}
    </>
  )
}

/** Explains why a reply cannot be sent, and offers to reopen the conversation where that helps. */
export function BlockedReply({ composer, canSend }: { composer: ComposerState; canSend: boolean }) {
  const t = useWords()
  const screen = useScreen()
  const canReopen = composer.field === 'reply' && (screen.can('reopen') || screen.can('start'))
  return (
    <p class="hint blocked" role="alert">
      <span>{t(canReopen ? 'composer.not_open' : 'composer.not_assigned')}</span>
      {canReopen && (
        <button type="button" class="btn small" disabled={!canSend} onClick={() => void composer.reopenAndSend()}>
          {t('composer.reopen_and_send')}
        </button>
      )}
    </p>
  )
}
