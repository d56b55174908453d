import { sparkle } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { useScreen } from '../use-screen.ts'
import { ASSIST_TASKS, type AssistTask, assistIcon } from './assist-tasks.ts'
import { usePartWords } from './part-words.ts'
import type { ComposerAssist } from './use-composer-assist.ts'

export function AssistMenu({ assist }: { assist: ComposerAssist }) {
  const t = usePartWords()
  const screen = useScreen()
  if (!ASSIST_TASKS.some(assist.can)) return null
  const labelOf = (task: AssistTask) => {
    if (task !== 'translate' || !assist.language) return t(`assist.${task}`)
    const language = new Intl.DisplayNames(t.locale, { type: 'language' }).of(assist.language)
    return t('assist.translate_to', { language: language ?? assist.language })
  }
  return (
    <MenuRoot
      label={t('assist.title')}
      class="assist-menu"
      buttonClass="btn ghost small"
      button={
        <>
          <Icon path={sparkle} size={16} />
          <span class="button-label">{t('assist.title')}</span>
        </>
      }
    >
      {() =>
        ASSIST_TASKS.map(task => (
          <MenuItem
            key={task}
            icon={assistIcon(task)}
            isDisabled={!assist.can(task)}
            onPick={() => screen.composer?.assist(task)}
          >
            {labelOf(task)}
          </MenuItem>
        ))
      }
    </MenuRoot>
  )
}

/** Shows the text as it streams in. Screen readers announce only that assist is writing. */
export function AssistPreview({ text, onCancel }: { text: string; onCancel: () => void }) {
  const t = usePartWords()
  return (
    <div class="assist-preview">
      <p class="suggested-title">
        <span class="spacer" role="status">
          {t('assist.running')}
        </span>
        <button type="button" class="btn ghost small" onClick={onCancel}>
          {t('cancel')}
        </button>
      </p>
      <div class="assist-text" aria-hidden="true">
        <span class="text" dir="auto">
          {text}
        </span>
      </div>
    </div>
  )
}

export function AssistError({ detail }: { detail: string }) {
  const t = usePartWords()
  return (
    <p class="hint error assist-error" role="alert">
      {t(detail ? 'assist.failed_because' : 'assist.failed')} <span lang="en">{detail}</span>
    </p>
  )
}
