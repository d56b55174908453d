import type { ComponentChildren } from 'preact'
import type { useDraft } from '../site/use-draft.ts'
import { useWords } from '../words.ts'
import { ErrorMessage, SaveIndicator } from './feedback.tsx'

type Draft = Pick<ReturnType<typeof useDraft>, 'isChanged' | 'problem' | 'state' | 'save'>

/** An inline form with a save button and the result of saving. */
export function SaveForm({ draft, children }: { draft: Draft; children: ComponentChildren }) {
  const t = useWords()
  return (
    <form
      class="plain-form"
      onSubmit={event => {
        event.preventDefault()
        void draft.save()
      }}
    >
      {children}
      <ErrorMessage problem={draft.problem} />
      <p class="save-row">
        <button type="submit" class="btn primary" aria-disabled={!draft.isChanged || draft.state === 'busy'}>
          {t('action.save')}
        </button>
        <SaveIndicator state={draft.state} />
      </p>
    </form>
  )
}
