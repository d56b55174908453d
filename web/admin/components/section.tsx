import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import { HelpLink } from '../../ui/help-link.tsx'
import { HelpContext } from '../help.ts'
import type { Resource } from '../site/site.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { ErrorMessage } from './feedback.tsx'

/** The title of a section, with a link to the manual at level 1. `children` are its action buttons. */
export function SectionTitle({
  children,
  text,
  level = 1,
}: {
  text: string
  level?: 1 | 2
  children?: ComponentChildren
}) {
  const t = useWords()
  const help = useContext(HelpContext)
  const Heading = level === 1 ? 'h1' : 'h2'
  return (
    <header class="title">
      <Heading>{text}</Heading>
      {level === 1 && help && <HelpLink target={help} label={t('manual.help')} />}
      <span class="spacer" />
      {children}
    </header>
  )
}

interface AsyncContentProps<Value> {
  path: string
  resource: Resource<Value>
  children: (value: Value) => ComponentChildren
}

/** Renders a resource, with a skeleton while it loads and a retry button if loading fails. */
export function AsyncContent<Value>({ path, resource, children }: AsyncContentProps<Value>) {
  const t = useWords()
  const site = useSite()
  return (
    <>
      {resource.problem && (
        <div class="retry">
          <ErrorMessage problem={resource.problem} />
          <button type="button" class="btn" onClick={() => void site.load(path)}>
            {t('retry')}
          </button>
        </div>
      )}
      {resource.value !== null && children(resource.value)}
      {resource.value === null && !resource.problem && (
        <div class="skeleton delayed" aria-hidden="true">
          {[0, 1, 2, 3, 4, 5].map(each => (
            <i key={each} />
          ))}
        </div>
      )}
    </>
  )
}

/** A short message for an empty list. `children` offer the next step. */
export function EmptyState({ title, text, children }: { title: string; text?: string; children?: ComponentChildren }) {
  return (
    <div class="empty-state">
      <h2>{title}</h2>
      {text && <p>{text}</p>}
      {children}
    </div>
  )
}
