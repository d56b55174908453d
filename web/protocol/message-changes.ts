// Decides whether the author of a message can still edit or recall it.

const isWithin = (item: { at: number }, minutes: number, now: number) => now - item.at < minutes * 60_000
type Editable = { at: number; delivery: string | null; isRecalled: boolean; encryption?: string }
const isOwnDelivered = (item: Editable) =>
  (item.delivery === 'delivered' || item.delivery === 'read') && !item.isRecalled
export const canEdit = (item: Editable, now = Date.now()) =>
  !item.encryption && isOwnDelivered(item) && isWithin(item, 15, now)
export const canRecall = (item: Editable, now = Date.now()) => isOwnDelivered(item) && isWithin(item, 2, now)
