// The editor and the summary for the actions of macros and automation rules.
import type { SiteResponse } from '../../api/schemas.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Warnings } from '../../ui/warning.tsx'
import { SelectField } from '../components/form.tsx'
import { insertAt, removeAt } from '../list.ts'
import { type ConditionTranslator, useConditionWords } from '../routing/words.ts'
import { useResource } from '../site/use-site.ts'
import { type Action, isAgent, isFinal, isFlag, type Kind, PRIORITIES, type Step, stepOf } from './step.ts'
import { StepText } from './step-text.tsx'
import { type StepContext, stepWarnings } from './step-warnings.ts'
import { type TransferTargets, targetsFor } from './transfer-targets.ts'

export function describeAction(action: Action, t: ConditionTranslator, targets: TransferTargets): string {
  const { kind, text } = stepOf(action)
  const priority = kind === 'priority' && PRIORITIES.find(each => each === text)
  if (priority) return `${t('macro.priority')}: ${t(`macro.priority_${priority}`)}`
  const shown = kind === 'transfer' && text ? targetName(targets, text, t) : text
  return `${t(`macro.${kind}`)}${shown && `: ${shown}`}`
}

function targetName(targets: TransferTargets, id: string, t: ConditionTranslator): string {
  const names = targetsFor(targets, id)
  return names ? (names.get(id) ?? t(isAgent(id) ? 'step.removed_agent' : 'step.removed_team')) : ''
}

interface EditorProps {
  kinds: readonly Kind[]
  steps: readonly Step[]
  context: StepContext
  hint: string
  onChange: (steps: readonly Step[]) => void
}

export function StepsEditor({ kinds, steps, context, hint, onChange }: EditorProps) {
  const t = useConditionWords()
  const labels = useResource<SiteResponse<'Labels'>>('labels').value?.labels ?? []
  const change = (index: number, part: Partial<Step>) =>
    onChange(steps.map((step, each) => (each === index ? { ...step, ...part } : step)))
  const add = () => {
    const last = steps.at(-1)
    const index = last && isFinal(last.kind) ? steps.length - 1 : steps.length
    onChange(insertAt(steps, index, { kind: 'say', text: '' }))
  }
  return (
    <>
      <datalist id="labels">
        {labels.map(({ label }) => (
          <option key={label} value={label} />
        ))}
      </datalist>
      <fieldset class="field-rows">
        <legend class="label">{t('macro.steps')}</legend>
        {steps.map((step, index) => (
          <div key={index}>
            <SelectField
              isLabelHidden
              label={t('macro.step')}
              error={isFinal(step.kind) && index < steps.length - 1 ? t('step.must_be_last') : undefined}
              value={step.kind}
              options={kinds.map(kind => [kind, t(`macro.${kind}`)] as const)}
              onPick={kind => change(index, { kind, text: kind === 'priority' ? 'high' : '' })}
            />
            <StepValue step={step} targets={context.targets} onText={text => change(index, { text })} />
            <button
              type="button"
              class="icon-button"
              aria-label={t('action.remove_named', { name: t(`macro.${step.kind}`) })}
              disabled={steps.length === 1}
              onClick={() => onChange(removeAt(steps, index))}
            >
              <Icon path={trash} size={16} />
            </button>
            <Warnings texts={stepWarnings(step, context, t)} />
          </div>
        ))}
        <button type="button" class="btn ghost small align-start" onClick={add}>
          <Icon path={plus} size={14} />
          {t('macro.add_step')}
        </button>
        <p class="hint">{hint}</p>
      </fieldset>
    </>
  )
}

interface ValueProps {
  step: Step
  targets: TransferTargets
  onText: (text: string) => void
}

function StepValue({ step, targets, onText }: ValueProps) {
  const t = useConditionWords()
  if (isFlag(step.kind)) return <span />
  if (step.kind === 'transfer') return <TransferTarget step={step} targets={targets} onText={onText} />
  if (step.kind === 'priority')
    return (
      <SelectField
        isLabelHidden
        label={t('macro.priority')}
        value={step.text}
        options={PRIORITIES.map(each => [each, t(`macro.priority_${each}`)] as const)}
        onPick={onText}
      />
    )
  const label = step.kind === 'snooze' ? t('macro.hours') : t(`macro.${step.kind}`)
  if (step.kind === 'say' || step.kind === 'note') return <StepText label={label} text={step.text} onText={onText} />
  const shared = { class: 'input', dir: 'auto' as const, 'aria-label': label, value: step.text }
  if (step.kind === 'snooze')
    return (
      <input
        {...shared}
        type="number"
        min={0.25}
        step={0.25}
        required
        placeholder={label}
        onInput={event => onText(event.currentTarget.value)}
      />
    )
  const isLabel = step.kind === 'label' || step.kind === 'unlabel'
  return (
    <input
      {...shared}
      type="text"
      {...(isLabel && { list: 'labels' })}
      required={isLabel}
      placeholder={isLabel ? t('action.label') : t('macro.reason')}
      onInput={event => onText(event.currentTarget.value)}
    />
  )
}

function TransferTarget({ step: { text }, targets, onText }: ValueProps) {
  const t = useConditionWords()
  const group = (label: string, names: TransferTargets['teams'] = new Map()) =>
    names.size > 0 && (
      <optgroup label={label}>
        {[...names].map(([id, name]) => (
          <option key={id} value={id}>
            {name}
          </option>
        ))}
      </optgroup>
    )
  return (
    <div class="inline-field">
      <select
        class="input"
        aria-label={t('routing.team')}
        value={text}
        onChange={event => onText(event.currentTarget.value)}
      >
        <option value="">{t('macro.any_agent')}</option>
        {text && !targetsFor(targets, text)?.has(text) && <option value={text}>{targetName(targets, text, t)}</option>}
        {group(t('tab.teams'), targets.teams)}
        {group(t('tab.people'), targets.agents)}
      </select>
    </div>
  )
}
