import { useState } from 'preact/hooks'
import { Markdown } from '../../ui/markdown.tsx'
import { CheckboxGroup, Foldout, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { titleOf } from './bot.ts'
import {
  type ActionRow,
  actionOf,
  actionRowOf,
  isTooLarge,
  nameError,
  PHRASINGS_MAX,
  uniquePhrasings,
} from './entry.ts'
import { EntryActions } from './entry-actions.tsx'
import { saveEntry } from './save-entry.ts'
import type { Bots, Entry, SavedEntry } from './types.ts'

interface Props {
  /** The values that the form starts with. */
  entry: Entry
  isNew: boolean
  /** Shown above the fields. */
  note?: string
  onSaved: (entry: SavedEntry) => void
  onClose: () => void
}

/** The entry editor. */
export function EntrySheet({ entry, isNew, note, onSaved, onClose }: Props) {
  const t = useWords()
  const site = useSite()
  const bots = useResource<Bots>('bots').value?.bots ?? []
  const [initial] = useState(() => ({
    ...entry,
    questions: entry.questions.join('\n'),
    actions: entry.actions.map(actionRowOf) as readonly ActionRow[],
  }))
  const [draft, setDraft] = useState(initial)
  const [takenName, setTakenName] = useState<string | null>(null)
  const change = (part: Partial<typeof draft>) => setDraft({ ...draft, ...part })
  const name = draft.name.trim()
  const questions = uniquePhrasings(draft.questions.split('\n'))
  const body = { questions, answer: draft.answer, actions: draft.actions.map(actionOf), bots: draft.bots, on: draft.on }
  const save = async () => {
    const saved = await saveEntry(site, { name, ...body }, isNew ? null : entry.name)
    if (saved) onSaved(saved)
    else setTakenName(name)
    return saved !== null
  }
  const titleError = name === takenName ? 'say.taken' : nameError(name)
  // Removed bots stay in the list, so that the entry can be detached from them.
  const botNames = [...new Set([...bots.map(bot => bot.name), ...entry.bots])]
  const botTitle = (botName: string) => bots.filter(bot => bot.name === botName).map(titleOf)[0] ?? botName
  return (
    <Sheet title={isNew ? t('kb.one') : entry.name} isWide onClose={onClose} save={save} isChanged={draft !== initial}>
      {note && <p class="notice">{note}</p>}
      <TextField
        label={t('kb.title')}
        hint={t('kb.title_why')}
        error={titleError ? t(titleError) : undefined}
        required
        pattern=".*\S.*"
        value={draft.name}
        onText={next => change({ name: next })}
      />
      <TextField
        label={t('kb.phrasings')}
        hint={questions.length > 0 ? t('kb.phrasings_why', { n: questions.length }) : t('kb.phrasings_none')}
        error={questions.length > PHRASINGS_MAX ? t('kb.phrasings_many', { n: PHRASINGS_MAX }) : undefined}
        placeholder={t('kb.phrasings_example')}
        isMultiline
        rows={6}
        value={draft.questions}
        onText={next => change({ questions: next })}
      />
      <div class="two answer-editor">
        <TextField
          label={t('kb.answer')}
          hint={t('kb.answer_why')}
          error={isTooLarge({ name, ...body }) ? t('kb.too_large') : undefined}
          isMultiline
          rows={6}
          required
          value={draft.answer}
          onText={answer => change({ answer })}
        />
        <div class="field">
          <span>{t('kb.preview')}</span>
          {draft.answer.trim() ? (
            <div class="bot-answer">
              <Markdown text={draft.answer} />
            </div>
          ) : (
            <p class="hint">{t('kb.preview_why')}</p>
          )}
        </div>
      </div>
      <Switch label={t('bots.on')} isOn={draft.on} onSwitch={on => change({ on })} />
      <Foldout title={t('kb.more')} isOpen={entry.actions.length + entry.bots.length > 0}>
        <EntryActions rows={draft.actions} onChange={actions => change({ actions })} />
        {botNames.length > 0 && (
          <CheckboxGroup
            label={t('kb.bots')}
            hint={t('kb.bots_why')}
            options={botNames.map(each => [each, botTitle(each)] as const)}
            chosen={draft.bots}
            onChange={chosen => change({ bots: chosen })}
          />
        )}
      </Foldout>
    </Sheet>
  )
}
