import { useLayoutEffect } from 'preact/hooks'
import { isComposing } from '../ui/keys.ts'
import { COMMANDS, type Command } from './commands.ts'
import { readPreference, writePreference } from './preferences.ts'
import type { Screen } from './screen.ts'
import { ShortcutGuard } from './shortcut-guard.ts'
import { typeAhead } from './type-ahead.ts'

const CHORD_WITHIN_MS = 1500
const SINGLE_KEY_PREFERENCE = 'everdesk.console.keys'

/** Single letters can be switched off (WCAG 2.1.4). */
export const hasSingleKeyShortcuts = () => readPreference(SINGLE_KEY_PREFERENCE) !== 'off'
export const setSingleKeyShortcuts = (isOn: boolean) => writePreference(SINGLE_KEY_PREFERENCE, isOn ? 'on' : 'off')

const isTextField = (target: EventTarget | null) =>
  target instanceof HTMLElement && target.closest('input, textarea, select, [contenteditable]') !== null

/** Handles the page's shortcuts. Dialogs and menus handle their keys first. */
export function useShortcuts(screen: Screen): void {
  // A later effect would miss the keys that are pressed right after the first paint.
  useLayoutEffect(() => {
    const guard = new ShortcutGuard()
    let prefix = { key: '', at: 0 }
    const run = (command: Command) => {
      if (!command.isDelayed) return command.run(screen)
      const { activeSession } = screen.state
      const offer = screen.desk.state.offers[0]?.offer
      const isRepeat = command.advances && screen.hasJustAdvanced(command.advances)
      guard.delay(() => {
        const isSameOffer = command.group === 'conversation' || screen.desk.state.offers[0]?.offer === offer
        if (screen.state.activeSession === activeSession && isSameOffer && !isRepeat) command.run(screen)
      })
    }
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.defaultPrevented || isComposing(event) || event.altKey) return
      const key = event.key.toLowerCase()
      const isPalette = (event.ctrlKey || event.metaKey) && key === 'k'
      if (isPalette) {
        guard.endTyping()
        screen.open(screen.state.dialog === 'palette' ? null : 'palette')
        return event.preventDefault()
      }
      // Pages have dialogs of their own.
      if (screen.state.dialog || document.querySelector('dialog[open]')) return
      if (event.ctrlKey || event.metaKey) {
        const isInList = event.target instanceof Element && event.target.closest('.list') !== null
        const command = isInList && key === 'a' && commandFor('ctrl a', screen)
        if (!command) return
        run(command)
        return event.preventDefault()
      }
      if (event.key === 'Escape' || event.key === 'Tab') guard.endTyping()
      if (event.key === 'Escape') return handleEscape(screen, event)
      if (!isTextField(event.target) && typeAhead(screen, event.key)) {
        guard.recordTyping()
        return event.preventDefault()
      }
      const isLetter = key.length === 1
      const isCapital = event.shiftKey && key !== key.toUpperCase()
      // Record typing inside fields too, because a field can disappear in the middle of a sentence.
      if (isLetter && (isTextField(event.target) || isCapital || guard.isTyping)) return guard.recordTyping()
      if (isTextField(event.target) || (isLetter && !hasSingleKeyShortcuts())) return
      const step = { arrowdown: 1, j: 1, arrowup: -1, k: -1 }[key] as 1 | -1 | undefined
      const usesArrowKeys = (event.target as Element | null)?.closest?.('[role=menu], [role=log], select')
      if (step && !screen.state.page && !(key.startsWith('arrow') && usesArrowKeys)) {
        if (event.shiftKey) screen.extendSelection(step)
        else screen.moveSelection(step)
        return event.preventDefault()
      }
      // Enter activates a focused control. If no control has the focus, it focuses the composer.
      const isOnList = !(event.target as Element | null)?.closest?.('button, a, summary')
      const chord = Date.now() - prefix.at < CHORD_WITHIN_MS ? `${prefix.key} ${key}` : key
      const isAfterPrefix = chord !== key
      prefix = key === 'g' ? { key, at: Date.now() } : { key: '', at: 0 }
      if (key === 'enter' && isOnList && !guard.isTyping && screen.can('write')) {
        screen.write()
        return event.preventDefault()
      }
      const command = commandFor(chord, screen)
      if (command) {
        run(command)
        event.preventDefault()
      } else if (isLetter && (key !== 'g' || isAfterPrefix)) {
        const { activeSession } = screen.state
        if (!activeSession || screen.desk.conversation(activeSession).state.view) return guard.recordTyping()
        // The conversation is still loading. A command such as Resolve is dropped, because the agent has not read it.
        guard.delay(() => {
          const loaded = screen.state.activeSession === activeSession && commandFor(chord, screen)
          if (loaded && !loaded.isDelayed) loaded.run(screen)
        })
      }
    }
    // Runs before the composer, which has its own uses for the arrow keys.
    const onAltArrow = (event: KeyboardEvent) => {
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key] as 1 | -1 | undefined
      if (!step || !event.altKey || event.shiftKey || event.ctrlKey || event.metaKey || isComposing(event)) return
      if (screen.state.page || event.target instanceof HTMLSelectElement || document.querySelector('dialog[open]'))
        return
      screen.moveSelection(step, true)
      event.preventDefault()
      event.stopPropagation()
    }
    const onPointerDown = () => guard.endTyping()
    document.addEventListener('keydown', onKeyDown)
    document.addEventListener('keydown', onAltArrow, true)
    document.addEventListener('pointerdown', onPointerDown)
    return () => {
      guard.cancel()
      document.removeEventListener('keydown', onKeyDown)
      document.removeEventListener('keydown', onAltArrow, true)
      document.removeEventListener('pointerdown', onPointerDown)
    }
  }, [screen])
}

function commandFor(key: string, screen: Screen): Command | undefined {
  const command = COMMANDS.find(each => each.key === key && (each.group !== 'bulk' || screen.hasSelection))
  return command && (!command.can || command.can(screen)) ? command : undefined
}

function handleEscape(screen: Screen, event: KeyboardEvent) {
  // Escape also leaves a composer that is still loading.
  screen.wantsFocus = false
  if (screen.state.overlay) screen.showOverlay(null)
  else if (isTextField(event.target)) {
    ;(event.target as HTMLElement).blur()
    document.querySelector<HTMLElement>('.options')?.focus()
  } else screen.selection.clear()
}
