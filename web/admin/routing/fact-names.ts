import type { AttributeView } from '../../api/types.ts'
import { localized } from '../../ui/locale.ts'
import type { AppearanceSettings } from '../appearance/settings.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const NAMED_FACTS = ['page', 'language', 'country', 'channel', 'email', 'name'] as const

/** The fields that rules can match, with their display names: built-in ones, form fields and visitor attributes. */
export function useFacts(): ReadonlyMap<string, string> {
  const t = useWords()
  const attributes = useResource<{ attributes: readonly AttributeView[] }>('attributes').value?.attributes ?? []
  const fields = useResource<AppearanceSettings>('appearance').value?.fields ?? []
  const facts = new Map<string, string>(NAMED_FACTS.map(fact => [fact, t(`fact.${fact}`)]))
  for (const field of fields)
    if (!facts.has(field.name)) facts.set(field.name, localized(field.label, t.locale) ?? field.name)
  for (const { whose, name, title } of attributes)
    if (whose === 'visitor') facts.set(`attribute.${name}`, title || name)
  return facts
}

/** Returns a function that gives the display name of a rule's field. A site's own facts keep their raw names. */
export function useFactName(): (fact: string) => string {
  const facts = useFacts()
  return fact => facts.get(fact) ?? fact.replace(/^attribute\./, '')
}
