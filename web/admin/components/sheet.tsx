import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { Modal } from '../../ui/modal.tsx'
import { useAction, useSite, useUnsavedWarning } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { ErrorMessage } from './feedback.tsx'

interface SheetProps {
  title: string
  onClose: () => void
  /** Omit it if there is nothing to save. The sheet closes after saving, unless this resolves to false. */
  save?: () => Promise<unknown>
  submitLabel?: string
  /** Keeps the sheet open after saving, so that it can show the result. */
  staysOpen?: boolean
  /** If true, closing the sheet asks for confirmation. */
  isChanged?: boolean
  isWide?: boolean
  children: ComponentChildren
}

/** A modal form that edits one item. */
export function Sheet({
  title,
  onClose,
  save,
  submitLabel,
  staysOpen,
  isChanged = false,
  isWide,
  children,
}: SheetProps) {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const form = useRef<HTMLFormElement>(null)
  useUnsavedWarning(isChanged)
  // This runs after the dialog's own effect, which would focus the close button.
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>('input, select, textarea, .btn')?.focus(), [])
  const requestClose = async () => {
    const question = {
      title: t('confirm.leave'),
      text: t('confirm.leave_warning'),
      confirmLabel: t('confirm.discard'),
      cancelLabel: t('confirm.keep_editing'),
    }
    if (!isChanged || (await site.confirm(question))) onClose()
  }
  return (
    <Modal label={title} class={`sheet ${isWide ? 'wide-sheet' : 'admin-sheet'}`} onClose={() => void requestClose()}>
      <header class="bar">
        <h2>{title}</h2>
        <span class="spacer" />
        <button type="button" class="icon-button" aria-label={t('close')} onClick={() => void requestClose()}>
          <Icon path={close} />
        </button>
      </header>
      <form
        ref={form}
        class={`sheet-form ${save || staysOpen ? 'is-editable' : ''}`}
        onSubmit={async event => {
          event.preventDefault()
          if (!save) onClose()
          else if ((await act(save)) && !staysOpen) onClose()
        }}
      >
        <div class="form">{children}</div>
        <div class="sheet-footer">
          <ErrorMessage problem={problem} />
          <p class="form-actions">
            {save && (
              <button type="button" class="btn" onClick={() => void requestClose()}>
                {t('cancel')}
              </button>
            )}
            <button type="submit" class="btn primary" aria-disabled={state === 'busy'}>
              {submitLabel ?? t(save ? 'action.save' : 'action.done')}
            </button>
          </p>
        </div>
      </form>
    </Modal>
  )
}
