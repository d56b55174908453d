import { useState } from 'preact/hooks'
import { CheckboxGroup, Collapsible, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { AnswerField } from './answer-field.tsx'
import { AnswerPreview } from './answer-preview.tsx'
import { titleOf } from './bot.ts'
import { CategoryField } from './category-field.tsx'
import {
  type ActionRow,
  actionOf,
  actionRowOf,
  entryOf,
  isTooLarge,
  nameError,
  PHRASINGS_MAX,
  uniquePhrasings,
} from './entry.ts'
import { EntryActions } from './entry-actions.tsx'
import { flowBody, flowDraftOf, isFlow } from './flow.ts'
import { FlowFields } from './flow-fields.tsx'
import { saveEntry } from './save-entry.ts'
import type { Bots, Entry, SavedEntry } from './types.ts'
import { visibilityFlags, visibilityOf } from './visibility.ts'
import { VisibilityField } from './visibility-field.tsx'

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
    flow: flowDraftOf(entry),
    visibility: visibilityOf(entry),
  }))
  const [draft, setDraft] = useState(initial)
  const [takenName, setTakenName] = useState<string | null>(null)
  const change = (part: Partial<typeof draft>) => setDraft({ ...draft, ...part })
  const name = draft.name.trim()
  const questions = uniquePhrasings(draft.questions.split('\n'))
  const body = {
    questions,
    answer: draft.answer,
    actions: draft.actions.map(actionOf),
    bots: draft.bots,
    on: draft.on,
    ...flowBody(draft.flow),
    ...visibilityFlags(draft.visibility),
    category: draft.category?.trim() ?? '',
  }
  const save = async () => {
    const saved = await saveEntry(site, { ...(!isNew && entryOf(entry)), name, ...body }, isNew ? null : entry.name)
    if (saved) onSaved(saved)
    else setTakenName(name)
    return saved !== null
  }
  const titleError = name === takenName ? 'common.name_taken' : nameError(name)
  // Removed bots stay in the list, so that the entry can be detached from them.
  const botNames = [...new Set([...bots.map(bot => bot.name), ...entry.bots])]
  const botTitle = (botName: string) => bots.filter(bot => bot.name === botName).map(titleOf)[0] ?? botName
  return (
    <Sheet
      title={isNew ? t('knowledge.new') : entry.name}
      isWide
      onClose={onClose}
      save={save}
      isChanged={draft !== initial}
    >
      {note && <p class="notice">{note}</p>}
      <TextField
        label={t('knowledge.title')}
        hint={t('knowledge.title_hint')}
        error={titleError ? t(titleError) : undefined}
        required
        pattern=".*\S.*"
        value={draft.name}
        onText={next => change({ name: next })}
      />
      <TextField
        label={t('knowledge.phrasings')}
        hint={
          questions.length > 0 ? t('knowledge.phrasings_hint', { n: questions.length }) : t('knowledge.phrasings_empty')
        }
        error={questions.length > PHRASINGS_MAX ? t('knowledge.too_many_phrasings', { n: PHRASINGS_MAX }) : undefined}
        placeholder={t('knowledge.phrasings_example')}
        isMultiline
        rows={6}
        value={draft.questions}
        onText={next => change({ questions: next })}
      />
      <div class="two-columns answer-editor">
        <AnswerField
          error={isTooLarge({ name, ...body }) ? t('knowledge.too_large') : undefined}
          value={draft.answer}
          onText={answer => change({ answer })}
        />
        <AnswerPreview answer={draft.answer} />
      </div>
      <CategoryField value={draft.category ?? ''} onText={category => change({ category })} />
      <VisibilityField
        value={draft.visibility}
        error={isFlow(draft.flow) && draft.visibility !== 'bots' ? t('visibility.flow_error') : undefined}
        onPick={visibility => change({ visibility })}
      />
      <Switch label={t('bots.enabled')} isOn={draft.on} onSwitch={on => change({ on })} />
      <Collapsible title={t('flow.title')} isOpen={isFlow(initial.flow) || initial.flow.buttons.length > 0}>
        <FlowFields flow={draft.flow} onChange={flow => change({ flow })} />
      </Collapsible>
      <Collapsible title={t('knowledge.advanced')} isOpen={entry.actions.length + entry.bots.length > 0}>
        <EntryActions rows={draft.actions} onChange={actions => change({ actions })} />
        {botNames.length > 0 && (
          <CheckboxGroup
            label={t('knowledge.bots')}
            hint={t('knowledge.bots_hint')}
            options={botNames.map(each => [each, botTitle(each)] as const)}
            chosen={draft.bots}
            onChange={chosen => change({ bots: chosen })}
          />
        )}
      </Collapsible>
    </Sheet>
  )
}
