import { useState } from 'preact/hooks'
import { ConditionsEditor } from '../../ui/conditions/editor.tsx'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Collapsible, SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { removeAt } from '../list.ts'
import type { Desk } from '../people/people-data.ts'
import { useFacts } from '../routing/facts.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import {
  type BotDraft,
  botPath,
  DEFAULT_SETTINGS,
  type DraftProps,
  draftOf,
  isTaken,
  settingsFrom,
  settingsOf,
  suggestName,
  titleOf,
} from './bot.ts'
import { DialogFields, TextsFields } from './dialog-fields.tsx'
import { LlmFields } from './llm-fields.tsx'
import { PluginFields } from './plugin-fields.tsx'
import type { Bot } from './types.ts'

const HOURS = ['always', 'open', 'closed'] as const

interface Props {
  bot: Bot | null
  /** The API names of the site's bots. */
  taken: readonly string[]
  onClose: () => void
}

/** The bot editor. A new bot works with the defaults, so most fields are collapsed. */
export function BotSheet({ bot, taken, onClose }: Props) {
  const t = useWords()
  const facts = useFacts('bots')
  const site = useSite()
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const [initial] = useState(() =>
    draftOf(
      bot
        ? { ...settingsOf(bot), display_name: titleOf(bot) }
        : { ...DEFAULT_SETTINGS, display_name: t('bots.default_name') },
    ),
  )
  const [draft, setDraft] = useState(initial)
  const [typedName, setTypedName] = useState<string | null>(null)
  const change = (part: Partial<BotDraft>) => setDraft({ ...draft, ...part })
  const name = bot?.name ?? typedName ?? suggestName(draft.display_name, taken)
  return (
    <Sheet
      title={bot ? titleOf(bot) : t('bots.new')}
      isWide
      onClose={onClose}
      isChanged={draft !== initial || typedName !== null}
      save={() => site.write('PUT', botPath(name), settingsFrom(draft))}
    >
      <TextField
        label={t('common.name')}
        hint={t('bots.name_hint')}
        required
        maxLength={64}
        value={draft.display_name}
        onText={display_name => change({ display_name })}
      />
      <div class="two-columns">
        <SelectField
          label={t('bots.hours')}
          value={draft.hours}
          options={HOURS.map(hours => [hours, t(`bots.hours_${hours}`)] as const)}
          onPick={hours => change({ hours })}
        />
        <SelectField
          label={t('bots.team')}
          value={draft.team ?? ''}
          options={[['', t('bots.team_default')], ...teams.map(each => [each.team, each.name] as const)]}
          onPick={team => change({ team: team || null })}
        />
      </div>
      <ConditionsEditor
        clauses={draft.when}
        facts={facts}
        hint={t('bots.conditions_hint')}
        onChange={when => change({ when })}
      />
      <PluginFields draft={draft} change={change} />
      <Switch label={t('bots.enabled')} hint={t('bots.enabled_hint')} isOn={draft.on} onSwitch={on => change({ on })} />
      <Collapsible title={t('bots.answering')}>
        <AnswerFields draft={draft} change={change} />
      </Collapsible>
      <Collapsible title={t('bots.dialog')}>
        <DialogFields draft={draft} change={change} />
      </Collapsible>
      <Collapsible title={t('bots.texts')}>
        <TextsFields draft={draft} change={change} />
      </Collapsible>
      <Collapsible title={t('bot_test.step_llm')} isOpen={initial.llm !== null}>
        <LlmFields draft={draft} change={change} />
      </Collapsible>
      <Collapsible title={t('bots.details')}>
        <EntityFields draft={draft} change={change} />
      </Collapsible>
      <Collapsible title={t('bots.advanced')}>
        <AdvancedFields draft={draft} change={change} />
        <TextField
          label={t('bots.api_name')}
          hint={t('common.invalid_name')}
          error={!bot && typedName !== null && isTaken(name, taken) ? t('common.name_taken') : undefined}
          required
          maxLength={64}
          pattern="[A-Za-z0-9._\-]+"
          disabled={bot !== null}
          value={name}
          onText={setTypedName}
        />
      </Collapsible>
    </Sheet>
  )
}

function StepSwitch({ step, draft, change }: DraftProps & { step: keyof BotDraft['steps'] }) {
  const t = useWords()
  return (
    <Switch
      label={t(`bots.${step}`)}
      hint={t(`bots.${step}_hint`)}
      isOn={draft.steps[step]}
      onSwitch={isOn => change({ steps: { ...draft.steps, [step]: isOn } })}
    />
  )
}

function AnswerFields({ draft, change }: DraftProps) {
  const t = useWords()
  return (
    <>
      <StepSwitch step="knowledge" draft={draft} change={change} />
      <TextField
        label={t('bots.threshold_percent')}
        hint={t('bots.threshold_hint')}
        type="number"
        required
        min={0}
        max={100}
        step="any"
        value={draft.threshold}
        onText={threshold => change({ threshold })}
      />
      <Switch
        label={t('bots.source_links')}
        hint={t('bots.source_links_hint')}
        isOn={draft.source_links}
        onSwitch={source_links => change({ source_links })}
      />
      <StepSwitch step="suggestions" draft={draft} change={change} />
      <StepSwitch step="sentiment" draft={draft} change={change} />
    </>
  )
}

function EntityFields({ draft, change }: DraftProps) {
  const t = useWords()
  const { patterns } = draft
  const edit = (index: number, part: Partial<BotDraft['patterns'][number]>) =>
    change({ patterns: patterns.map((pattern, each) => (each === index ? { ...pattern, ...part } : pattern)) })
  return (
    <>
      <StepSwitch step="entities" draft={draft} change={change} />
      <fieldset class="field-rows">
        <legend class="label">{t('bots.patterns')}</legend>
        {patterns.map((pattern, index) => (
          <div key={index}>
            {(['attribute', 'regex'] as const).map(field => (
              <input
                key={field}
                class={`input pattern-${field}`}
                required
                spellcheck={false}
                aria-label={t(`bots.pattern_${field}`)}
                placeholder={t(`bots.pattern_${field}`)}
                value={pattern[field]}
                onInput={event => edit(index, { [field]: event.currentTarget.value })}
              />
            ))}
            <button
              type="button"
              class="icon-button"
              aria-label={t('action.remove_named', { name: pattern.attribute || t('bots.pattern_regex') })}
              onClick={() => change({ patterns: removeAt(patterns, index) })}
            >
              <Icon path={trash} size={16} />
            </button>
          </div>
        ))}
        <button
          type="button"
          class="btn ghost small align-start"
          onClick={() => change({ patterns: [...patterns, { attribute: '', regex: '' }] })}
        >
          <Icon path={plus} size={14} />
          {t('bots.pattern_add')}
        </button>
        <p class="hint">{t('bots.patterns_hint', { regex: 'PM-\\d{6}' })}</p>
      </fieldset>
    </>
  )
}

function AdvancedFields({ draft, change }: DraftProps) {
  const t = useWords()
  const number = (field: 'answer_s' | 'idle_min' | 'cooldown_min' | 'priority') =>
    ({
      type: 'number',
      label: t(`bots.${field}`),
      hint: t(`bots.${field}_hint`),
      value: draft[field],
      onText: (text: string) => change({ [field]: text }),
    }) as const
  return (
    <>
      <div class="two-columns">
        <TextField {...number('answer_s')} required min={5} max={300} />
        <TextField {...number('idle_min')} required min={1} max={1440} step="any" />
      </div>
      <div class="two-columns">
        <TextField {...number('cooldown_min')} min={0} max={10_080} step="any" />
        <TextField {...number('priority')} required min={0} max={255} />
      </div>
      <Switch
        label={t('bots.custom')}
        hint={t('bots.custom_hint')}
        isOn={draft.webhook}
        onSwitch={webhook => change({ webhook })}
      />
    </>
  )
}
