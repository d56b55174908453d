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
  /** Left out: there is nothing to save. It closes when this is done, unless that answers false. */
  save?: () => Promise<unknown>
  /** Of the button that saves. */
  go?: string
  /** Saving shows what came of it, in the same sheet. */
  staysOpen?: boolean
  /** Something was changed: closing asks first. */
  isChanged?: boolean
  isWide?: boolean
  children: ComponentChildren
}

/** A form over the page, for one thing. */
export function Sheet({ title, onClose, save, go, staysOpen, isChanged = false, isWide, children }: SheetProps) {
  const say = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const form = useRef<HTMLFormElement>(null)
  useUnsavedWarning(isChanged)
  // Behind the dialog's own effect, which would choose the button that closes it.
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>('input, select, textarea, .btn')?.focus(), [])
  const leave = async () => {
    const question = { title: say('ask.leave'), text: say('ask.leave_why'), go: say('ask.drop'), stay: say('ask.stay') }
    if (!isChanged || (await site.confirm(question))) onClose()
  }
  return (
    <Modal label={title} class={`sheet ${isWide ? 'wide-sheet' : 'admin-sheet'}`} onClose={() => void leave()}>
      <header class="bar">
        <h2>{title}</h2>
        <span class="gap" />
        <button type="button" class="ib" aria-label={say('close')} onClick={() => void leave()}>
          <Icon path={close} />
        </button>
      </header>
      <form
        ref={form}
        class="form"
        onSubmit={async event => {
          event.preventDefault()
          if (!save) onClose()
          else if ((await act(save)) && !staysOpen) onClose()
        }}
      >
        {children}
        <ErrorMessage problem={problem} />
        <p class="form-do">
          {save && (
            <button type="button" class="btn" onClick={() => void leave()}>
              {say('cancel')}
            </button>
          )}
          <button type="submit" class="btn main" aria-disabled={state === 'busy'}>
            {go ?? say(save ? 'do.save' : 'do.done')}
          </button>
        </p>
      </form>
    </Modal>
  )
}
