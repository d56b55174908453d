import type { ComponentChildren } from 'preact'
import { useWords } from '../words.ts'
import { ErrorMessage } from './error-message.tsx'
import type { Resource } from './use-resource.ts'

interface SectionProps {
  title: string
  about: string
  /** What can be done there. */
  does?: ComponentChildren
  children: ComponentChildren
}

/** A page of its own, with what it is for. */
export function Section({ title, about, does, children }: SectionProps) {
  return (
    <>
      <header class="title">
        <h1>{title}</h1>
        <span class="gap" />
        {does}
      </header>
      <p class="about">{about}</p>
      {children}
    </>
  )
}

/** What was asked for; if it does not come, what to do. */
export function AsyncContent<Value>({
  from,
  children,
}: {
  from: Resource<Value>
  children: (value: Value) => ComponentChildren
}) {
  const say = useWords()
  return (
    <>
      <ErrorMessage problem={from.problem} />
      {from.problem !== null && (
        <button type="button" class="btn start" onClick={() => void from.load()}>
          {say('again')}
        </button>
      )}
      {from.value !== null && children(from.value)}
    </>
  )
}
