// The retention form's rules for data other than conversations.
import type { SiteResponse } from '../../api/schemas.ts'

export const EXPIRY_SWITCHES = [
  'expire_conversation_attributes',
  'expire_form_answers',
  'expire_inactive_customers',
  'expire_empty_sessions',
] as const

export type ExpirySwitch = (typeof EXPIRY_SWITCHES)[number]
export type Expiry = SiteResponse<'SettingsView', 'retention_days' | ExpirySwitch>

/**
 * The edits for a new retention period. They preview what the node does: every switch that the user has not set in
 * this form is turned on and off with the period.
 */
export function withRetention(saved: Expiry, days: number, chosen: ReadonlySet<ExpirySwitch>): Partial<Expiry> {
  const isOn = days > 0
  const wasOn = saved.retention_days > 0
  const others = EXPIRY_SWITCHES.filter(name => !chosen.has(name))
  const switches = others.map(name => [name, isOn === wasOn ? saved[name] : isOn])
  return { retention_days: days, ...Object.fromEntries(switches) }
}

/** The switches that take effect with these settings. */
export function activeSwitches(settings: Expiry): ExpirySwitch[] {
  return EXPIRY_SWITCHES.filter(
    name => settings[name] && (settings.retention_days > 0 || name === 'expire_empty_sessions'),
  )
}

/** Whether messages expire, but no other personal data does. Such a site is asked, because nothing is turned on for it. */
export function keepsPersonalData(settings: Expiry): boolean {
  return settings.retention_days > 0 && activeSwitches(settings).length === 0
}
