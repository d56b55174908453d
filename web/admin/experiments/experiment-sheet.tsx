import { useState } from 'preact/hooks'
import { ConditionsEditor } from '../../ui/conditions/editor.tsx'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { languageOptions } from '../appearance/settings.ts'
import { isTaken, suggestName } from '../bots/bot.ts'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useFacts } from '../routing/facts.ts'
import { useSite } from '../site/use-site.ts'
import { bodyOf, draftOf, type Experiment, type ExperimentDraft, experimentPath, newVariant } from './experiment.ts'
import { VariantFields } from './variant-fields.tsx'
import { useExperimentWords } from './words.ts'

const VARIANTS_MAX = 5

interface Props {
  experiment: Experiment | null
  others: readonly Experiment[]
  onClose: () => void
}

export function ExperimentSheet({ experiment, others, onClose }: Props) {
  const t = useExperimentWords()
  const facts = useFacts('experiments')
  const site = useSite()
  const [initial] = useState(() => draftOf(experiment))
  const [draft, setDraft] = useState(initial)
  const [language, setLanguage] = useState(t.language)
  const [taken] = useState(others.map(({ name }) => name))
  const change = (part: Partial<ExperimentDraft>) => setDraft({ ...draft, ...part })
  const { variants } = draft
  const names = variants.map(({ name }) => name)
  const translated = variants.flatMap(({ greeting }) => Object.keys(greeting).filter(tag => greeting[tag]))
  const path = experimentPath(draft.name)
  const save = () => site.write('PUT', path, bodyOf(draft), { changes: ['experiments', `${path}/report`] })
  return (
    <Sheet
      title={experiment?.name ?? t('experiments.new')}
      isWide
      onClose={onClose}
      save={save}
      isChanged={draft !== initial}
    >
      <div class="two-columns">
        <TextField
          label={t('common.name')}
          hint={t('experiment.name_hint')}
          error={isTaken(draft.name, taken) ? t('common.name_taken') : undefined}
          required
          maxLength={62}
          pattern="[\p{L}\p{N}._\-]+"
          disabled={experiment !== null}
          value={draft.name}
          onText={name => change({ name })}
        />
        <TextField
          label={t('experiment.goal')}
          hint={t('experiment.goal_hint')}
          maxBytes={64}
          value={draft.goal}
          onText={goal => change({ goal })}
        />
      </div>
      <SelectField
        label={t('experiment.language')}
        hint={t('experiment.language_hint')}
        value={language}
        options={languageOptions(translated, language, t)}
        onPick={setLanguage}
      />
      {variants.map((variant, index) => (
        <VariantFields
          key={index}
          draft={draft}
          variant={variant}
          language={language}
          onChange={variants => change({ variants })}
        />
      ))}
      {variants.length < VARIANTS_MAX && (
        <button
          type="button"
          class="btn ghost small align-start"
          onClick={() => change({ variants: [...variants, newVariant(suggestName('new', names))] })}
        >
          <Icon path={plus} size={14} />
          {t('experiment.add')}
        </button>
      )}
      <ConditionsEditor
        clauses={draft.when}
        facts={facts}
        hint={t('experiment.conditions_hint')}
        onChange={when => change({ when })}
      />
      <Switch
        label={t('experiment.running')}
        hint={t('experiment.running_hint')}
        isOn={draft.on}
        onSwitch={on => change({ on })}
      />
    </Sheet>
  )
}
