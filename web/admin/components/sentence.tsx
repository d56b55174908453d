import type { ComponentChildren } from 'preact'
import { type AdminKey, useWords } from '../words.ts'

const MARK = '\u0001'

/** A translated sentence whose placeholders are filled with elements. */
export function Sentence({
  textKey,
  values,
}: {
  textKey: AdminKey
  values: Readonly<Record<string, ComponentChildren>>
}) {
  const t = useWords()
  const marked = Object.fromEntries(Object.keys(values).map(name => [name, `${MARK}${name}${MARK}`]))
  // Every second part is the name of a placeholder.
  return t(textKey, marked)
    .split(MARK)
    .map((part, index) => (index % 2 ? values[part] : part))
}

/** A value in a sentence. */
export const SentenceValue = ({ children }: { children: ComponentChildren }) => (
  <span class="rule-value" dir="auto">
    {children}
  </span>
)
