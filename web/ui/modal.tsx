import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

interface ModalProps {
  label: string
  class: string
  /** Called on Escape or a click on the backdrop. */
  onClose: () => void
  children: ComponentChildren
}

/** A modal dialog. It focuses the `data-first` element when it opens, and restores the focus when it closes. */
export function Modal({ label, class: className, onClose, children }: ModalProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  const isPressOutside = useRef(false)
  useLayoutEffect(() => {
    const previousFocus = document.activeElement as HTMLElement | null
    const element = dialog.current
    element?.showModal()
    element?.querySelector<HTMLElement>('[data-first]')?.focus()
    return () => {
      // Close it first, because nothing outside an open modal dialog can take the focus.
      element?.close()
      if (previousFocus?.isConnected) previousFocus.focus()
    }
  }, [])
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: Escape closes a dialog by itself
    <dialog
      ref={dialog}
      class={className}
      aria-label={label}
      onCancel={event => {
        event.preventDefault()
        onClose()
      }}
      onPointerDown={event => {
        // A drag from a field to the backdrop also ends in a click on the dialog.
        isPressOutside.current = event.target === dialog.current
      }}
      onPointerUp={event => {
        isPressOutside.current &&= event.target === dialog.current
      }}
      onClick={event => {
        // The second half of the double click that opened the dialog lands on the backdrop.
        if (isPressOutside.current && event.target === dialog.current && event.detail < 2) onClose()
      }}
    >
      {children}
    </dialog>
  )
}
