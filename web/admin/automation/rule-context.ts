// Loads what the rule form offers, and what it checks a rule against.
import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import type { Fact, Facts } from '../../ui/conditions/facts.ts'
import { ACCOUNTS_PATH, type Account, type Accounts, titleOf } from '../channels/platforms.ts'
import type { StepContext } from '../replies/step-warnings.ts'
import { useTransferTargets } from '../replies/transfer-targets.ts'
import { useFacts } from '../routing/facts.ts'
import { ADMINS } from '../sections.ts'
import { useResource, useSite } from '../site/use-site.ts'

const RATINGS = ['1', '2', '3', '4', '5']

export interface RuleContext extends StepContext {
  facts: Facts
  /** Empty for supervisors, who cannot read them. */
  accounts: readonly Account[]
  sla: SiteSchema<'SlaSettings'> | null
  /** Undefined until it has loaded. */
  hasHours: boolean | undefined
  /** The IDs of the agents who are out of office. */
  outOfOffice: readonly string[]
}

export function useRuleContext(): RuleContext {
  const isAdmin = ADMINS.includes(useSite().role)
  const targets = useTransferTargets()
  const accounts = useResource<Accounts>(isAdmin ? ACCOUNTS_PATH : null).value?.accounts
  const publicNames = usePublicAccountNames(!isAdmin)
  const labels = useResource<SiteResponse<'Labels'>>('labels').value?.labels
  const facts = useFacts('automations', {
    mailbox: {
      values: accounts ? new Map(accounts.map(account => [account.name, accountName(account)])) : publicNames,
      isPartial: !isAdmin,
    },
    team: { values: targets.teams },
    label: { suggestions: labels?.map(({ label }) => label) },
    rating: { values: new Map(RATINGS.map(rating => [rating, rating])) },
  })
  const desk = useResource<SiteResponse<'DeskView'>>('desk').value
  const hasHours = desk ? Boolean(desk.rules.hours) : undefined
  const outOfOffice = desk?.seats.filter(seat => seat.out_of_office).map(({ agent }) => agent) ?? []
  const sla = useResource<SiteSchema<'SlaSettings'>>('sla').value
  return { facts, targets, hasAgent: false, accounts: accounts ?? [], sla, hasHours, outOfOffice }
}

const accountName = (account: Account) =>
  account.fields.address ? `${titleOf(account)} (${account.fields.address})` : titleOf(account)

/** The accounts that every agent can list: mailboxes, and those with a display name. */
function usePublicAccountNames(isNeeded: boolean): Fact['values'] {
  const mailboxes = useResource<SiteResponse<'Mailboxes'>>(isNeeded ? 'mailboxes' : null).value?.mailboxes
  const names = useResource<SiteResponse<'ChannelDisplayNames'>>(isNeeded ? 'channel-names' : null).value?.names
  if (!mailboxes || !names) return undefined
  return new Map([...mailboxes.map(({ name, address }) => [name, address] as const), ...Object.entries(names)])
}
