import { useEffect, useRef } from 'preact/hooks'
import { useWords } from '../words.ts'
import { EntryLink } from './entry-link.tsx'
import type { SavedEntry } from './types.ts'

/** Warns if the entry that was just saved has nearly the same phrasings as other entries. */
export function SimilarEntries({ saved }: { saved: SavedEntry | null }) {
  const t = useWords()
  const notice = useRef<HTMLDivElement>(null)
  useEffect(() => void notice.current?.scrollIntoView({ block: 'nearest' }), [saved])
  return (
    <div role="alert">
      {saved && saved.similar.length > 0 && (
        <div class="notice" ref={notice}>
          <p>{t('knowledge.similar_warning', { name: saved.name })}</p>
          <ul>
            {saved.similar.map(({ entry, question }) => (
              <li key={`${entry}/${question}`}>
                <EntryLink name={entry} /> · <bdi>{question}</bdi>
              </li>
            ))}
          </ul>
        </div>
      )}
    </div>
  )
}
