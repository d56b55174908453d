import type { ComponentChildren } from 'preact'
import { useWords } from '../words.ts'
import { ErrorMessage } from './error-message.tsx'
import { SectionHelp } from './section-help.tsx'
import type { Resource } from './use-resource.ts'

interface SectionProps {
  title: string
  description: string
  /** Buttons next to the title. */
  actions?: ComponentChildren
  children: ComponentChildren
}

/** A page with a title and a description. */
export function Section({ title, description, actions, children }: SectionProps) {
  return (
    <>
      <header class="title">
        <h1>{title}</h1>
        <SectionHelp />
        <span class="spacer" />
        {actions}
      </header>
      <p class="description">{description}</p>
      {children}
    </>
  )
}

/** Renders a resource, with an error and a retry button if loading fails. */
export function AsyncContent<Value>({
  resource,
  children,
}: {
  resource: Resource<Value>
  children: (value: Value) => ComponentChildren
}) {
  const t = useWords()
  return (
    <>
      <ErrorMessage problem={resource.problem} />
      {resource.problem !== null && (
        <button type="button" class="btn align-start" onClick={() => void resource.load()}>
          {t('retry')}
        </button>
      )}
      {resource.value !== null && children(resource.value)}
    </>
  )
}
