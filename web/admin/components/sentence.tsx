import type { ComponentChildren } from 'preact'
import { type AdminKey, useWords } from '../words.ts'

const MARK = '\u0001'

/** A sentence with something drawn in its places. */
export function Sentence({ of, places }: { of: AdminKey; places: Readonly<Record<string, ComponentChildren>> }) {
  const say = useWords()
  const marked = Object.fromEntries(Object.keys(places).map(name => [name, `${MARK}${name}${MARK}`]))
  // Every second part is the name of a place.
  return say(of, marked)
    .split(MARK)
    .map((part, at) => (at % 2 ? places[part] : part))
}

/** A value in a sentence. */
export const SentenceValue = ({ children }: { children: ComponentChildren }) => (
  <span class="val" dir="auto">
    {children}
  </span>
)
