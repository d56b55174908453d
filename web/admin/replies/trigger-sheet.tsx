import { useState } from 'preact/hooks'
import { ConditionsEditor } from '../../ui/conditions/editor.tsx'
import { type Clause, clauseOf, conditionOf } from '../../ui/conditions/rows.ts'
import { isSameName } from '../../ui/find-text.ts'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import type { Desk } from '../people/people-data.ts'
import { useFacts } from '../routing/facts.ts'
import { saveRenamed } from '../site/all-or-nothing.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Trigger } from './trigger.ts'

const DEFAULT_REPEAT_DAYS = 7

interface Props {
  trigger: Trigger | null
  /** The values that a new trigger starts with. */
  example: Trigger
  others: readonly Trigger[]
  onClose: () => void
}

export function TriggerSheet({ trigger, example, others, onClose }: Props) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState(trigger ?? example)
  const [draft, setDraft] = useState(initial)
  const [initialWhen] = useState<readonly Clause[]>(() => initial.when.map(clauseOf))
  const [when, setWhen] = useState(initialWhen)
  const facts = useFacts('triggers')
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const change = (part: Partial<Trigger>) => setDraft({ ...draft, ...part })
  const isTaken = others.some(({ name }) => isSameName(name, draft.name))
  const frequency = typeof draft.again === 'object' ? 'days' : draft.again
  const save = async () => {
    const { text, enabled, priority, team } = draft
    const name = draft.name.trim()
    const rule = { text, enabled, priority, team: team || null, speaks_as: draft.speaks_as?.trim() || null }
    const pathOf = (each: string) => `triggers/${encodeURIComponent(each)}`
    await saveRenamed(site, pathOf(name), trigger ? pathOf(trigger.name) : null, {
      ...rule,
      again: draft.again,
      when: when.map(conditionOf),
    })
  }
  return (
    <Sheet
      title={trigger?.name ?? t('trigger.new')}
      isWide
      onClose={onClose}
      save={save}
      isChanged={draft !== initial || when !== initialWhen}
    >
      <TextField
        label={t('common.name')}
        hint={t('trigger.name_hint')}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxLength={100}
        value={draft.name}
        onText={name => change({ name })}
      />
      <TextField
        label={t('trigger.text')}
        isMultiline
        required
        maxLength={4096}
        value={draft.text}
        onText={text => change({ text })}
      />
      <div class="two-columns">
        <TextField
          label={t('trigger.sender_name')}
          hint={t('trigger.sender_name_hint')}
          maxLength={64}
          value={draft.speaks_as ?? ''}
          onText={speaks_as => change({ speaks_as })}
        />
        <SelectField
          label={t('trigger.team')}
          value={draft.team ?? ''}
          options={[['', t('macro.any_agent')], ...teams.map(({ team, name }) => [team, name] as const)]}
          onPick={team => change({ team })}
        />
      </div>
      <ConditionsEditor clauses={when} facts={facts} hint={t('trigger.conditions_hint')} onChange={setWhen} />
      <div class="two-columns">
        <SelectField
          label={t('trigger.frequency')}
          value={frequency}
          options={[
            ['once', t('trigger.once_per_visitor')],
            ['visit', t('trigger.once_per_visit')],
            ['days', t('trigger.repeat_after_days')],
          ]}
          onPick={next => change({ again: next === 'days' ? { days: DEFAULT_REPEAT_DAYS } : next })}
        />
        {typeof draft.again === 'object' && (
          <TextField
            label={t('trigger.days_count')}
            type="number"
            min={1}
            max={3650}
            value={String(draft.again.days)}
            onText={days => change({ again: { days: Number(days) } })}
          />
        )}
        <TextField
          label={t('routing.priority')}
          hint={t('trigger.priority_hint')}
          type="number"
          min={0}
          max={255}
          value={String(draft.priority)}
          onText={priority => change({ priority: Number(priority) })}
        />
      </div>
      <Switch label={t('trigger.enabled')} isOn={draft.enabled} onSwitch={enabled => change({ enabled })} />
    </Sheet>
  )
}
