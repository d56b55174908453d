import type { SessionEvent } from '../../protocol/frames.ts'

/**
 * Returns the experiment and variant, if an experiment added this label. A label that looks the same but comes from a
 * person, a plug-in or the API has a `cid`.
 */
export function variantOf({ label = '', cid, bot, on }: Pick<SessionEvent, 'label' | 'cid' | 'bot' | 'on'>) {
  const [, experiment, variant] = /^([^:]+):([^:]+)$/.exec(label) ?? []
  return experiment && variant && !cid && !bot && on !== false ? { experiment, variant } : null
}
