import type { ComponentChildren } from 'preact'
import { Alert } from '../../ui/alert.tsx'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { Modal } from '../../ui/modal.tsx'
import { type Problem, useAction } from './use-action.ts'
import { useVisitorWords } from './words.ts'

interface DialogProps {
  title: string
  isWide?: boolean
  onClose: () => void
  children: ComponentChildren
}

/** A dialog with a title bar. */
export function Dialog({ title, isWide, onClose, children }: DialogProps) {
  const t = useVisitorWords()
  return (
    <Modal label={title} class={isWide ? 'sheet' : 'sheet small-sheet'} onClose={onClose}>
      <div class="bar">
        <h2 class="truncate">{title}</h2>
        <span class="spacer" />
        <button type="button" class="icon-button" aria-label={t('close')} onClick={onClose}>
          <Icon path={close} />
        </button>
      </div>
      {children}
    </Modal>
  )
}

interface FormDialogProps extends DialogProps {
  /** The text of the submit button, or null for no button. */
  action: string | null
  isDanger?: boolean
  /** The dialog closes when this succeeds, and shows the reason when it fails. */
  onSubmit: (data: FormData) => Promise<unknown>
}

/** A dialog that asks for a confirmation or a few values, and then sends a request. */
export function FormDialog({ action, isDanger, onSubmit, children, ...dialog }: FormDialogProps) {
  const t = useVisitorWords()
  const { run, problem } = useAction()
  const submit = async (data: FormData) => {
    if (await run(() => onSubmit(data))) dialog.onClose()
  }
  return (
    <Dialog {...dialog}>
      <form
        class="form"
        onSubmit={event => {
          event.preventDefault()
          void submit(new FormData(event.currentTarget))
        }}
      >
        {children}
        <ProblemAlert problem={problem} />
        <p class="form-actions">
          <button type="button" class="btn" data-first onClick={dialog.onClose}>
            {t('cancel')}
          </button>
          {action && (
            <button type="submit" class={isDanger ? 'btn danger' : 'btn primary'}>
              {action}
            </button>
          )}
        </p>
      </form>
    </Dialog>
  )
}

export function ProblemAlert({ problem }: { problem: Problem | null }) {
  const t = useVisitorWords()
  return problem && <Alert text={t(problem.text)} detail={problem.detail} />
}
