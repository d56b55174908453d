type KeyState = Pick<KeyboardEvent, 'isComposing' | 'keyCode'>

/** Whether the key belongs to an input method. Safari clears `isComposing` before the last key, but keeps code 229. */
export const isComposing = (event: KeyState) => event.isComposing || event.keyCode === 229

export const isSendKey = (event: KeyState & Pick<KeyboardEvent, 'key' | 'shiftKey'>) =>
  event.key === 'Enter' && !event.shiftKey && !isComposing(event)

/** Command on Apple devices, where Control moves the caret, and Control elsewhere. AltGr sets Control and Alt. */
export const hasCommandKey = (event: KeyboardEvent) => (isApple() ? event.metaKey : event.ctrlKey) && !event.altKey

/** Converts a shortcut such as `g m` to the key labels to display. */
export const keyLabels = (key: string): string[] =>
  key
    .split(' ')
    .map(each => (each === 'ctrl' ? (isApple() ? '⌘' : 'Ctrl') : each === 'shift' ? '⇧' : each.toUpperCase()))

const isApple = () => /Mac|iP(hone|ad)/.test(navigator.platform)
