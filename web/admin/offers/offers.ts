// The settings that are on for a new site or mailbox, and that an existing one is offered.
import type { SiteResponse } from '../../api/schemas.ts'
import { ACCOUNTS_PATH, type Account, type Accounts, accountPath, bodyOf, draftOf } from '../channels/platforms.ts'
import type { Site } from '../site/site.ts'

export type MailSettings = SiteResponse<'MailView'>

const MAILBOX_FIELDS = ['quoting', 'acknowledgment'] as const

export interface Offer {
  setting: 'ownership' | (typeof MAILBOX_FIELDS)[number] | 'missed_replies'
  /** The mailboxes that it changes. For `missed_replies`, those that could send them. */
  mailboxes: readonly Account[]
}

/** `ownership` is not a boolean until the cluster's upgrade is finalized. Until then, it has none of the settings. */
export function offersFor(
  ownership: boolean | null | undefined,
  accounts: readonly Account[],
  mail: MailSettings,
): Offer[] {
  if (typeof ownership !== 'boolean' || accounts.length === 0) return []
  const mailboxes = accounts.filter(({ platform, on }) => platform === 'email' && on)
  const lacksSender = !mail.can_send && mail.mailbox === '' && mail.missed_after_s > 0
  const offers: Offer[] = [
    // A field that is `off` was turned off by an admin.
    ...MAILBOX_FIELDS.map(setting => ({ setting, mailboxes: mailboxes.filter(({ fields }) => !fields[setting]) })),
    { setting: 'missed_replies', mailboxes: mailboxes.filter(({ fields }) => lacksSender && fields.smtp_server) },
  ]
  const possible = offers.filter(offer => offer.mailboxes.length > 0)
  return ownership ? possible : [{ setting: 'ownership', mailboxes: [] }, ...possible]
}

/** Turns the settings on. `sender` names the mailbox for missed replies. It can be repeated after a failure. */
export async function acceptOffers(site: Site, offers: readonly Offer[], sender: string): Promise<void> {
  const find = (setting: Offer['setting']) => offers.find(offer => offer.setting === setting)
  if (find('ownership')) await site.write('PUT', 'rules', { ticket_ownership: true }, { changes: ['rules', 'desk'] })
  // Saving an account replaces all of its settings, so they must be current.
  const { accounts } = await site.api.get<Accounts>(ACCOUNTS_PATH)
  for (const account of accounts) {
    const names = MAILBOX_FIELDS.filter(setting => find(setting)?.mailboxes.some(({ name }) => name === account.name))
    if (names.length === 0) continue
    const fields = { ...account.fields, ...Object.fromEntries(names.map(name => [name, 'on'])) }
    await site.write('PUT', accountPath(account.name), bodyOf({ ...draftOf(account), fields }, account.name, account))
  }
  if (!find('missed_replies')) return
  const { base_url } = await site.api.get<MailSettings>('mail')
  await site.write('PUT', 'mail', { on: true, mailbox: sender, base_url: base_url || site.api.nodes[0] })
}
