import { type ComponentChildren, createContext, createPortal } from 'preact'
import { useContext } from 'preact/hooks'
import type { Resource } from '../site/site.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { ErrorMessage } from './feedback.tsx'

/** The element beside the page's heading. */
export const PageActionsContext = createContext<HTMLElement | null>(null)

/** Shows the open section's buttons beside the page's heading. */
export function PageActions({ children }: { children: ComponentChildren }) {
  const target = useContext(PageActionsContext)
  return target && createPortal(children, target)
}

/** The heading of one part of a page. `children` are its buttons. */
export function SectionTitle({ text, children }: { text: string; children?: ComponentChildren }) {
  return (
    <header class="title">
      <h2>{text}</h2>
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
      {resource.value === null && !resource.problem && <Skeleton />}
    </>
  )
}

export function Skeleton() {
  return (
    <div class="skeleton delayed" aria-hidden="true">
      {[0, 1, 2, 3, 4, 5].map(each => (
        <i key={each} />
      ))}
    </div>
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
