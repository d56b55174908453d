import type { HostState } from '../protocol/host.ts'

/** A panel that stayed open across pages leaves the focus on the new page until the visitor uses it. */
export const takesFocus = ({ view, isRestored }: HostState) => view === 'open' && (!isRestored || document.hasFocus())
