import type { AttributeView } from '../api/types.ts'
import type { ConsoleKey, ConsoleTranslator } from '../ui/console-words.ts'
import { sanitizeName } from '../ui/text.ts'

/** The attributes that bots detect and the widget reports, which a site does not have to define. */
const BUILT_IN = new Map<string, ConsoleKey>([
  ['order_number', 'visitor.order_number'],
  ['email', 'form.email'],
  ['phone', 'form.phone'],
  ['date', 'visitor.date'],
  ['amount', 'visitor.amount'],
  ['subject', 'visitor.subject'],
  ['$priority', 'ticket.priority'],
  ['$status', 'ticket.status'],
  ['page', 'visitor.page_url'],
])

/** The site's own title for an attribute, or else the built-in one, or else its name. */
export function attributeTitle(name: string, attributes: readonly AttributeView[], t: ConsoleTranslator): string {
  // A further address or number, such as `email_2`, is titled "Email 2".
  const [, base = name, number] = /^(email|phone)_(\d+)$/.exec(name) ?? []
  const key = BUILT_IN.get(base)
  const builtIn = key && (number ? `${t(key)} ${number}` : t(key))
  return sanitizeName(attributes.find(each => each.name === name)?.title || builtIn || name)
}
