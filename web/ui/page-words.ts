// Lets a lazily loaded part of the console bundle its texts with its code.
import { type ConsoleKey, useWords } from './console-words.ts'
import { createTranslator, type Translator, type Word } from './words.ts'

type Words<Key extends string> = Readonly<Record<Key, Word>>

/** Returns a hook like `useWords` that also knows these texts. `Base` has the keys that the page has already loaded. */
export function withWords<Key extends string, Base extends string = ConsoleKey>(
  en: Words<Key>,
  zhCN: Words<Key>,
): () => Translator<Base | Key> {
  const translators = new WeakMap<object, Translator<Base | Key>>()
  return () => {
    const base = useWords()
    const known = translators.get(base)
    if (known) return known
    const own = createTranslator(base.language === 'zh-CN' ? zhCN : en, base.language, base.locale)
    const t = (key: Base | Key, params?: Readonly<Record<string, string | number>>) =>
      key in en ? own(key as Key, params) : base(key as ConsoleKey, params)
    const translator = Object.assign(t, { language: base.language, locale: base.locale, direction: base.direction })
    translators.set(base, translator)
    return translator
  }
}
