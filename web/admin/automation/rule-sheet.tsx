import { useState } from 'preact/hooks'
import { ACCOUNTS_PATH, type Accounts, mailboxesWithoutAutoReplies, titleOf } from '../channels/platforms.ts'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { Warning } from '../components/warning.tsx'
import type { Desk } from '../people/people-data.ts'
import { KINDS, StepsEditor } from '../replies/steps.tsx'
import { ConditionsEditor, type OwnFacts } from '../routing/conditions.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { DurationField } from '../sla/duration-field.tsx'
import '../sla/sla.css'
import { Preview } from './preview.tsx'
import { bodyOf, type Draft, draftOf, isSilence, isTimed, mayAnswerFirst, pathOf, type Rule, TRIGGERS } from './rule.ts'
import { type RuleTranslator, useRuleWords } from './words.ts'

const STATES = ['queued', 'open', 'waiting_for_customer', 'snoozed', 'bot', 'closed', 'spam'] as const
const PRIORITIES = ['normal', 'high', 'urgent'] as const

function ownFacts(t: RuleTranslator, desk: Desk | null): OwnFacts {
  const values = {
    text: null,
    subject: null,
    state: STATES.map(state => [state, t(`automation.state_${state}`)] as const),
    team: desk?.teams.map(({ team, name }) => [team, name] as const),
    label: null,
    priority: PRIORITIES.map(priority => [priority, t(`macro.priority_${priority}`)] as const),
    mailbox: null,
    rating: null,
  }
  return new Map(
    (Object.keys(values) as (keyof typeof values)[]).map(fact => {
      const known = values[fact]
      return [fact, { name: t(`automation.fact_${fact}`), ...(known && { values: known }) }]
    }),
  )
}

interface Props {
  /** The rule to edit, or the example to start from. */
  rule: Rule | null
  isNew: boolean
  others: readonly Rule[]
  desk: Desk | null
  onClose: () => void
}

export function RuleSheet({ rule, isNew, others, desk, onClose }: Props) {
  const t = useRuleWords()
  const site = useSite()
  const [initial] = useState(() => draftOf(rule))
  const [draft, setDraft] = useState(initial)
  const change = (part: Partial<Draft>) => setDraft({ ...draft, ...part })
  const isTaken = isNew && others.some(({ name }) => name.toLowerCase() === draft.name.trim().toLowerCase())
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
        rows={draft.rows}
        hint={t('automation.conditions_hint')}
        ownFacts={ownFacts(t, desk)}
        onChange={rows => change({ rows })}
      />
      <StepsEditor
        kinds={KINDS}
        steps={draft.steps}
        desk={desk}
        hint={t('automation.steps_hint')}
        onChange={steps => change({ steps })}
      />
      {mayAnswerFirst(draft) && <MailboxWarning />}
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

function MailboxWarning() {
  const t = useRuleWords()
  const accounts = useResource<Accounts>(ACCOUNTS_PATH).value?.accounts ?? []
  const names = mailboxesWithoutAutoReplies(accounts).map(titleOf)
  if (names.length === 0) return null
  return <Warning>{t('automation.cannot_reply', { mailboxes: new Intl.ListFormat(t.locale).format(names) })}</Warning>
}
