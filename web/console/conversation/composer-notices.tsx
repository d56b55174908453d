import { FILES_MAX } from '../../protocol/actions.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { plainTextOf } from '../../ui/markdown-parser.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useScreen } from '../use-screen.ts'
import type { ComposerState } from './use-composer-state.ts'

/** Names the message that is being answered or edited. */
export function TargetBar({ composer: { target, selectTarget }, name }: { composer: ComposerState; name: string }) {
  const say = useWords()
  if (!target) return null
  return (
    <p class="target">
      <span class="cut">
        {target.kind === 'edit' ? say('act.editing') : say('act.replying', { name })}
        {target.kind === 'answer' && <span dir="auto"> {plainTextOf(target.item).slice(0, 100)}</span>}
      </span>
      <button type="button" class="ib small" aria-label={say('cancel')} onClick={() => selectTarget(null)}>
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
  const say = useWords()
  const problems = [
    hasTooManyFiles && say('file.many', { n: FILES_MAX }),
    unfilled && say('write.unfilled', { variable: unfilled }),
    composer.problem && say(composer.problem),
  ]
  return (
    <>
      {composer.lostFiles.length > 0 && (
        <p class="target" role="alert">
          <span class="hint bad">
            {say('write.lost_files', { names: composer.lostFiles.map(sanitizeName).join(', ') })}
          </span>
          <button type="button" class="ib small" aria-label={say('write.dismiss')} onClick={composer.dismissLostFiles}>
            <Icon path={close} size={14} />
          </button>
        </p>
      )}
      {problems.filter(Boolean).map((text, at) => (
        <p key={at} class="hint bad" role="alert">
          {text}
        </p>
      ))}
    </>
  )
}

/** Explains why a reply cannot be sent, and offers to reopen the conversation where that helps. */
export function BlockedReply({ composer, canSend }: { composer: ComposerState; canSend: boolean }) {
  const say = useWords()
  const screen = useScreen()
  const canReopen = composer.field === 'reply' && (screen.can('reopen') || screen.can('begin'))
  return (
    <p class="hint blocked" role="alert">
      <span>{say(canReopen ? 'write.not_open' : 'write.not_assigned')}</span>
      {canReopen && (
        <button type="button" class="btn small" disabled={!canSend} onClick={() => void composer.reopenAndSend()}>
          {say('write.reopen_send')}
        </button>
      )}
    </p>
  )
}
