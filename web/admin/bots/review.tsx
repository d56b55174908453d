import { useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import { AsyncContent, EmptyState } from '../components/section.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './bots.css'
import { entryPath } from './entry.ts'
import { EntryLink, KNOWLEDGE_HASH } from './entry-link.tsx'
import { EntryPicker } from './entry-picker.tsx'
import { EntrySheet } from './entry-sheet.tsx'
import { latestReply, newEntryFrom, phrasingsOf, withPhrasings } from './review-draft.ts'
import { SimilarEntries } from './similar-entries.tsx'
import type { Entry, ReviewGroup, Reviews, SavedEntry } from './types.ts'

const GROUPS_PER_PAGE = 30
const PHRASINGS_SHOWN_MAX = 4

/** Questions that bots could not answer, with the agents' replies. Bots learn only what an admin saves here. */
export function Review() {
  const t = useWords()
  const resource = useResource<Reviews>('reviews')
  const [saved, setSaved] = useState<SavedEntry | null>(null)
  const [limit, setLimit] = useState(GROUPS_PER_PAGE)
  return (
    <>
      <p class="description">{t('review.description')}</p>
      <SimilarEntries saved={saved} />
      <AsyncContent path="reviews" resource={resource}>
        {({ groups }) =>
          groups.length === 0 ? (
            <EmptyState title={t('review.empty')} text={t('review.empty_description')}>
              <a class="btn" href={KNOWLEDGE_HASH}>
                {t('bot_setup.add_entries')}
              </a>
            </EmptyState>
          ) : (
            <>
              <ul class="reviews">
                {groups.slice(0, limit).map(group => (
                  <GroupCard key={group.questions[0]?.id} group={group} onSaved={setSaved} />
                ))}
              </ul>
              {groups.length > limit && (
                <button type="button" class="btn add-button" onClick={() => setLimit(limit + GROUPS_PER_PAGE)}>
                  {t('review.more')}
                </button>
              )}
            </>
          )
        }
      </AsyncContent>
    </>
  )
}

function GroupCard({ group, onSaved }: { group: ReviewGroup; onSaved: (entry: SavedEntry) => void }) {
  const t = useWords()
  const site = useSite()
  const [isPicking, setPicking] = useState(false)
  const [edited, edit] = useState<{ entry: Entry; isNew: boolean } | null>(null)
  const { act, problem } = useAction()
  const [first, ...others] = phrasingsOf(group)
  const replied = latestReply(group)
  const dismiss = () => act(() => site.write('POST', 'reviews/dismiss', { ids: group.questions.map(({ id }) => id) }))
  const addTo = (name: string) =>
    act(async () => edit({ entry: withPhrasings(await site.api.get<Entry>(entryPath(name)), group), isNew: false }))
  return (
    <li>
      <header>
        <h2 dir="auto">{first}</h2>
        <span class="tag numeric">{t('review.asked', { n: group.count })}</span>
      </header>
      <dl>
        {others.length > 0 && <dt>{t('review.also_asked')}</dt>}
        {others.slice(0, PHRASINGS_SHOWN_MAX).map(phrasing => (
          <dd key={phrasing} dir="auto">
            {phrasing}
          </dd>
        ))}
        {others.length > PHRASINGS_SHOWN_MAX && (
          <dd class="muted">{t('knowledge.preview_more', { n: others.length - PHRASINGS_SHOWN_MAX })}</dd>
        )}
        {replied && (
          <>
            <dt>
              {t('review.reply')} ·{' '}
              <a href={`../console/#all/${encodeURIComponent(replied.session)}`}>{t('review.open')}</a>
            </dt>
            <dd class="text" dir="auto">
              {replied.reply}
            </dd>
          </>
        )}
        {group.entry !== null && (
          <>
            <dt>{t('review.closest')}</dt>
            <dd>
              <EntryLink name={group.entry} />
            </dd>
          </>
        )}
      </dl>
      <p class="button-row">
        <button type="button" class="btn small" onClick={() => edit({ entry: newEntryFrom(group), isNew: true })}>
          {t('review.create')}
        </button>
        <button type="button" class="btn small" onClick={() => setPicking(true)}>
          {t('review.add')}
        </button>
        <button type="button" class="btn ghost small" onClick={() => void dismiss()}>
          {t('review.dismiss')}
        </button>
      </p>
      <ErrorMessage problem={problem} />
      {isPicking && (
        <EntryPicker closest={group.entry} onPick={name => void addTo(name)} onClose={() => setPicking(false)} />
      )}
      {edited && (
        <EntrySheet
          {...edited}
          note={t(edited.isNew ? 'review.new_entry_warning' : 'review.added_phrasings_warning')}
          onSaved={entry => {
            onSaved(entry)
            void dismiss()
          }}
          onClose={() => edit(null)}
        />
      )}
    </li>
  )
}
