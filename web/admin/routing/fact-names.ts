import type { AttributeView } from '../../api/types.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const NAMED_FACTS = ['page', 'language', 'country', 'channel', 'email', 'name'] as const

/** Returns a function that gives the display name of a rule's field. A site's own facts keep their raw names. */
export function useFactName(): (fact: string) => string {
  const say = useWords()
  const attributes = useResource<{ attributes: readonly AttributeView[] }>('attributes').value?.attributes ?? []
  return fact => {
    const named = NAMED_FACTS.find(each => each === fact)
    if (named) return say(`fact.${named}`)
    const attribute = attributes.find(({ whose, name }) => whose === 'visitor' && `attribute.${name}` === fact)
    return attribute?.title || fact.replace(/^attribute\./, '')
  }
}
