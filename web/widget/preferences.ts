// The visitor's preferences. They are stored only once set, and never if the page has asked for `storage: 'memory'`.
import type { HostState } from '../protocol/host.ts'

/** `muted` is stored on the device. `dismissed`, the last closed card, is stored only for this tab. */
type Name = 'muted' | 'dismissed'

const memory = new Map<Name, string>()
const storageOf = (name: Name) => (name === 'muted' ? localStorage : sessionStorage)

export function preference(name: Name): string {
  try {
    return memory.get(name) ?? storageOf(name).getItem(`everdesk.${name}`) ?? ''
  } catch {
    return ''
  }
}

export function setPreference(name: Name, value: string, { isEphemeral }: HostState): void {
  memory.set(name, value)
  try {
    if (!isEphemeral) storageOf(name).setItem(`everdesk.${name}`, value)
  } catch {}
}
