// The site's email settings, as the Email page shows and saves them.
import type { SiteResponse } from '../../api/schemas.ts'
import type { Account } from '../channels/platforms.ts'

export type MailSettings = SiteResponse<'MailView'>

export const MAIL_PATH = 'mail'
/** The node's default, which applies when missed replies are turned on again. */
export const MISSED_AFTER_S = 600

const DELAYS_S = [60, 120, 300, 600, 900, 1800, 3600, 14_400, 86_400]

export const isMailbox = ({ platform }: Account) => platform === 'email'
export const canBeDefault = ({ on, fields }: Account) => on && Boolean(fields.smtp_server)

/**
 * The two kinds of email that can be off. `on: false` turns off both, but the page has a control for each. So it reads
 * and saves them with `on: true`, and one control never changes the other.
 */
export const optionalEmails = ({ on, missed_after_s, forms_to }: MailSettings) => ({
  on: true,
  missed_after_s: on ? missed_after_s : 0,
  forms_to: on ? forms_to : '',
})

/** The usual delays, and the current one, which the API may have set. */
export const delayChoices = (current_s: number) => [...new Set([...DELAYS_S, current_s])].sort((a, b) => a - b)

/** Expresses a delay in the largest unit that divides it. */
export function delayText(delay_s: number) {
  if (delay_s % 3600 === 0) return { key: 'mail.after_hours', n: delay_s / 3600 } as const
  if (delay_s % 60 === 0) return { key: 'mail.after_minutes', n: delay_s / 60 } as const
  return { key: 'mail.after_seconds', n: delay_s } as const
}
