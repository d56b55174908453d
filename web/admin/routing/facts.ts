// Loads the facts that a feature's conditions can test, with the site's own values and form fields.
import type { SiteSchema } from '../../api/schemas.ts'
import { type Fact, type Facts, type FactUse, factsFor } from '../../ui/conditions/facts.ts'
import { useEditorWords } from '../../ui/conditions/words.ts'
import { localized } from '../../ui/locale.ts'
import type { AppearanceSettings } from '../appearance/settings.ts'
import { useMailboxes } from '../channels/use-mailboxes.ts'
import { ADMINS } from '../sections.ts'
import { useResource, useSite } from '../site/use-site.ts'

export const EMAIL_FACTS = { mailbox: 'email.mailbox', subject: 'email.subject' }

export function useFacts(use: FactUse, own: Readonly<Record<string, Partial<Fact>>> = {}): Facts {
  const t = useEditorWords()
  const isAdmin = ADMINS.includes(useSite().role)
  const definitions = useResource<SiteSchema<'FactList'>>('facts').value?.facts
  const fields = useResource<AppearanceSettings>(isAdmin ? 'appearance' : null).value?.fields ?? []
  const mailboxes = useMailboxes()
  if (!definitions) return new Map()
  const facts = factsFor(use, definitions, { [EMAIL_FACTS.mailbox]: { values: mailboxes }, ...own }, t)
  for (const { name, label, type, options = [] } of fields) {
    const values = new Map(options.map(({ value, label }) => [value, localized(label, t.locale) ?? value]))
    const choice = type === 'select' && { values, operators: ['is', 'is_not', 'is_set', 'is_not_set'] as const }
    if (!facts.has(name)) facts.set(name, { name: localized(label, t.locale) ?? name, ...choice })
  }
  return facts
}
