// The labels of the widget's form fields, so that agents see answers under the question that the visitor saw.
import { useEffect, useState } from 'preact/hooks'
import type { Desk } from '../desk/desk.ts'
import { useScreen } from '../use-screen.ts'

type ByLanguage = Readonly<Record<string, string>>

export interface FormField {
  name: string
  label?: ByLanguage
  options?: readonly { value: string; label?: ByLanguage }[]
}

const CACHE_MS = 60_000

const cache = new WeakMap<Desk, { at: number; fields: readonly FormField[] }>()

export function useFormFields(): readonly FormField[] {
  const { desk } = useScreen()
  const [fields, setFields] = useState(cache.get(desk)?.fields ?? [])
  useEffect(() => {
    if (Date.now() - (cache.get(desk)?.at ?? 0) < CACHE_MS) return
    desk.api
      .get<{ appearance?: { fields?: FormField[] } }>(`sites/${encodeURIComponent(desk.account.site)}/widget`)
      .then(
        ({ appearance }) => {
          const loaded = { at: Date.now(), fields: appearance?.fields ?? [] }
          cache.set(desk, loaded)
          setFields(loaded.fields)
        },
        // The fields are shown under their names instead.
        () => {},
      )
  }, [desk])
  return fields
}

/** The text in this language, in another region's variant of it, in English, or else in any language. */
export function inLanguage(texts: ByLanguage | undefined, language: string): string | undefined {
  if (!texts) return undefined
  const tags = Object.keys(texts)
  const variantOf = (wanted: string) => tags.find(tag => tag.split('-')[0] === wanted.split('-')[0])
  return texts[language] ?? texts[variantOf(language) ?? variantOf('en') ?? tags[0] ?? '']
}
