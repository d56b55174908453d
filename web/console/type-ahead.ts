// Keeps the keys that are typed after a click on a conversation, until its composer appears and takes the focus.

import { isClaimable } from './desk/ownership.ts'
import type { Screen } from './screen.ts'

/** Applies a character or Backspace to the draft. Returns false if no composer is about to take the focus. */
export function typeAhead({ wantsFocus, composer, state, desk, lists }: Screen, key: string): boolean {
  const session = state.activeSession
  const { me, site, isSeatLoaded } = desk.state
  if (!session || !wantsFocus || composer || (key.length > 1 && key !== 'Backspace')) return false
  // The stored drafts load before the seat. An encrypted conversation may stay locked.
  if (!isSeatLoaded || me.role === 'viewer' || desk.conversation(session).state.isEncrypted) return false
  const row = lists.row(session)
  if (!row || !(isClaimable(site, row) || (row.state === 'open' && row.agent === me.agent))) return false
  const draft = desk.drafts.get(session)
  const mode = draft.isNote ? 'note' : 'reply'
  desk.drafts.setText(session, mode, key === 'Backspace' ? draft[mode].replace(/.$/su, '') : draft[mode] + key)
  return true
}
