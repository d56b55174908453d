import { useState } from 'preact/hooks'
import { ConditionsEditor } from '../../ui/conditions/editor.tsx'
import { isSameName } from '../../ui/find-text.ts'
import { Warnings } from '../../ui/warning.tsx'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { KINDS } from '../replies/step.ts'
import { StepsEditor } from '../replies/steps.tsx'
import { useSite } from '../site/use-site.ts'
import { DurationField } from '../sla/duration-field.tsx'
import '../sla/sla.css'
import { Preview } from './preview.tsx'
import { bodyOf, type Draft, draftOf, isSilence, isTimed, pathOf, type Rule, TRIGGERS } from './rule.ts'
import type { RuleContext } from './rule-context.ts'
import { ruleWarnings } from './rule-warnings.ts'
import { useRuleWords } from './words.ts'

interface Props {
  /** The rule to edit, or the example to start from. */
  rule: Rule | null
  isNew: boolean
  others: readonly Rule[]
  context: RuleContext
  onClose: () => void
}

export function RuleSheet({ rule, isNew, others, context, onClose }: Props) {
  const t = useRuleWords()
  const site = useSite()
  const [initial] = useState(() => draftOf(rule))
  const [draft, setDraft] = useState(initial)
  const change = (part: Partial<Draft>) => setDraft({ ...draft, ...part })
  const isTaken = isNew && others.some(({ name }) => isSameName(name, draft.name))
  return (
    <Sheet
      title={isNew ? t('automation.new') : draft.name}
      isWide
      onClose={onClose}
      save={() => site.write('PUT', pathOf(draft), bodyOf(draft))}
      isChanged={draft !== initial}
    >
      {/* Conversations remember a rule by its name, so a renamed rule could run twice. */}
      {isNew && (
        <TextField
          label={t('common.name')}
          error={isTaken ? t('common.name_taken') : undefined}
          required
          maxBytes={100}
          value={draft.name}
          onText={name => change({ name })}
        />
      )}
      <SelectField
        label={t('automation.when')}
        value={draft.trigger}
        options={TRIGGERS.map(trigger => [trigger, t(`automation.${trigger}`)] as const)}
        onPick={trigger => change({ trigger })}
      />
      {isSilence(draft.trigger) && (
        <DurationField
          label={t('automation.after')}
          hint={t('automation.after_hint')}
          placeholder=""
          required
          seconds={draft.seconds}
          onChange={seconds => change({ seconds })}
        />
      )}
      <ConditionsEditor
        clauses={draft.when}
        hint={t('automation.conditions_hint')}
        facts={context.facts}
        onChange={when => change({ when })}
      />
      <StepsEditor
        kinds={KINDS}
        steps={draft.steps}
        context={context}
        hint={t('automation.steps_hint')}
        onChange={steps => change({ steps })}
      />
      <Warnings texts={ruleWarnings(draft, context, t)} />
      {isTimed(draft.trigger) && (
        <Switch
          label={t('automation.include_existing')}
          hint={t('automation.include_existing_hint')}
          isOn={draft.includesExisting}
          onSwitch={includesExisting => change({ includesExisting })}
        />
      )}
      <TextField
        label={t('automation.order')}
        hint={t('automation.order_hint')}
        type="number"
        min={0}
        max={9999}
        required
        value={draft.order}
        onText={order => change({ order })}
      />
      <Preview draft={draft} isNew={isNew} />
    </Sheet>
  )
}
