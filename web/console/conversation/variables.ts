// Fills the variables of canned replies by the server's rule (`fill_reply` in proto/src/variables.rs). Where the server
// refuses a variable without a value, it stays in the draft here, and the agent must replace it before sending.
import type { ConversationCustomer, ConversationView } from '../../api/types.ts'
import type { ConversationState } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import { factOf } from '../desk/inbox-row.ts'

export interface VariableValues {
  view: ConversationView | null
  customer: ConversationCustomer['customer'] | undefined
  ticketNumber: number | null | undefined
  /** The name that visitors see. */
  site: string
  displayName: string | null
}

const VARIABLE = /\{\{([^{}|]{0,256})(?:\|([^{}]{0,256}))?\}\}/g
/** Code is skipped, so that an agent can still send a template as an example. */
const CODE_OR_UNFILLED = /`[^`]*`|(\{\{\s*[a-z_]{1,32}\.[^{}|]{1,256}\}\})/g

export function valuesOf(
  { account, replies, tickets }: Desk,
  { session, view, customer }: ConversationState,
): VariableValues {
  return {
    view,
    customer: customer?.customer,
    ticketNumber: tickets.get(session)?.number,
    site: replies.cached.siteName || account.site,
    displayName: replies.cached.displayName,
  }
}

export function fillVariables(text: string, values: VariableValues): string {
  const { site, displayName, ticketNumber } = values
  return text.replace(VARIABLE, (variable, spacedName: string, spacedFallback?: string) => {
    const [name, fallback] = [spacedName.trim(), spacedFallback?.trim()]
    if (name === 'site') return site
    if (name === 'agent.name') return displayName || fallback || site
    if (name === 'ticket.number' && ticketNumber) return String(ticketNumber)
    const value = name.startsWith('visitor.') ? visitorValue(name.slice('visitor.'.length), values) : null
    return value ?? fallback ?? variable
  })
}

function visitorValue(name: string, { view, customer }: VariableValues): string | null {
  const { attributes, name: fullName, email, phone, user } = customer ?? {}
  const known = new Map(Object.entries({ ...attributes, name: fullName, email, phone, user }))
  return known.get(name) || (view && factOf(view, name))
}

/** Returns the first variable that has no value or is unknown, such as `{{customer.name}}`. */
export function findUnfilled(text: string): { variable: string; from: number; to: number } | null {
  for (const { 1: variable, index } of text.matchAll(CODE_OR_UNFILLED)) {
    if (variable) return { variable, from: index, to: index + variable.length }
  }
  return null
}
