import type { ComponentChildren } from 'preact'
import type { Resource } from '../site/site.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { ErrorMessage } from './feedback.tsx'

/** The title of a section, with what can be done there. */
export function SectionTitle({ children, of, level = 1 }: { of: string; level?: 1 | 2; children?: ComponentChildren }) {
  const Heading = level === 1 ? 'h1' : 'h2'
  return (
    <header class="title">
      <Heading>{of}</Heading>
      <span class="gap" />
      {children}
    </header>
  )
}

interface AsyncContentProps<Value> {
  path: string
  known: Resource<Value>
  children: (value: Value) => ComponentChildren
}

/** What was asked for; until it is there grey lines, and if it does not come what to do. */
export function AsyncContent<Value>({ path, known, children }: AsyncContentProps<Value>) {
  const say = useWords()
  const site = useSite()
  return (
    <>
      {known.problem && (
        <div class="retry">
          <ErrorMessage problem={known.problem} />
          <button type="button" class="btn" onClick={() => void site.load(path)}>
            {say('again')}
          </button>
        </div>
      )}
      {known.value !== null && children(known.value)}
      {known.value === null && !known.problem && (
        <div class="ghosts comes-late" aria-hidden="true">
          {[0, 1, 2, 3, 4, 5].map(each => (
            <i key={each} />
          ))}
        </div>
      )}
    </>
  )
}

/** One sentence, and the next useful act. */
export function EmptyState({ title, text, children }: { title: string; text?: string; children?: ComponentChildren }) {
  return (
    <div class="nothing">
      <h2>{title}</h2>
      {text && <p>{text}</p>}
      {children}
    </div>
  )
}
