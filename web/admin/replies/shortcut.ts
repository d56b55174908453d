const SHORTCUT = /^(?!\.+$)[\p{L}\p{M}\p{N}._-]+$/u
const SHORTCUT_BYTES_MAX = 64

/** Removes the slash that agents type before a shortcut, and converts full-width letters. */
export const normalizeShortcut = (text: string) => text.normalize('NFKC').trim().replace(/^\//, '')

/** The server's rule for shortcuts: letters and digits of any script, and `-_.`. */
export const isValidShortcut = (shortcut: string) =>
  SHORTCUT.test(shortcut) && new TextEncoder().encode(shortcut).length <= SHORTCUT_BYTES_MAX
