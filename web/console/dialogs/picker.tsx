import type { ComponentChildren } from 'preact'
import { Modal as PlainModal } from '../../ui/modal.tsx'
import { type Option, type PickerProps, Picker as PlainPicker } from '../../ui/picker.tsx'
import { useScreen } from '../use-screen.ts'

/** A picker that closes after an option is picked, unless that option opens another dialog. */
export function Picker(props: Omit<PickerProps, 'onPick' | 'onClose'>) {
  const screen = useScreen()
  const pick = (option: Option) => {
    const before = screen.state.dialog
    option.pick()
    if (!option.staysOpen && screen.state.dialog === before) screen.open(null)
  }
  return <PlainPicker {...props} onPick={pick} onClose={() => screen.open(null)} />
}

/** A modal that clears the screen's open dialog when it closes. */
export function Modal(props: { label: string; class: string; children: ComponentChildren }) {
  const screen = useScreen()
  return <PlainModal {...props} onClose={() => screen.open(null)} />
}
