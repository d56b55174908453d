// The editor and the summary for the actions of macros and automation rules.
import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { SelectField } from '../components/form.tsx'
import { removeAt } from '../list.ts'
import type { Desk } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { type AdminTranslator, useWords } from '../words.ts'

export const MACRO_KINDS = ['say', 'note', 'label', 'unlabel', 'snooze', 'transfer', 'close'] as const
export const KINDS = [...MACRO_KINDS, 'priority', 'waiting', 'spam'] as const
const PRIORITIES = ['normal', 'high', 'urgent'] as const
type Kind = (typeof KINDS)[number]
export type Action = Readonly<Partial<Record<Kind, unknown>>>

export interface Step {
  kind: Kind
  /** The number of hours for `snooze`, and the ID of a team or an agent for `transfer`. */
  text: string
}

const HOUR = 3600
/** Only the API creates transfers to an agent, such as `a17`. The form must keep them. */
const isAgent = (id: string) => id.startsWith('a')
const isFlag = (kind: Kind) => kind === 'waiting' || kind === 'spam'
const kindOf = (action: Action) => KINDS.find(kind => kind in action) ?? 'say'

export function stepOf(action: Action): Step {
  const kind = kindOf(action)
  const value = action[kind]
  if (kind === 'snooze') return { kind, text: String(Number(value) / HOUR) }
  if (kind === 'transfer') {
    const { agent, team } = value as SiteSchema<'To'>
    return { kind, text: agent ?? team ?? '' }
  }
  return { kind, text: isFlag(kind) ? '' : String(value) }
}

export function actionOf({ kind, text }: Step): Action {
  if (kind === 'snooze') return { snooze: Math.round(Number(text) * HOUR) }
  if (kind === 'transfer' && isAgent(text)) return { transfer: { agent: text } }
  if (kind === 'transfer') return { transfer: text ? { team: text } : {} }
  return { [kind]: isFlag(kind) || text }
}

export const describeAction = (action: Action, t: AdminTranslator, desk: Desk | null) => {
  const { kind, text } = stepOf(action)
  const priority = kind === 'priority' && PRIORITIES.find(each => each === text)
  if (priority) return `${t('macro.priority')}: ${t(`macro.priority_${priority}`)}`
  const shown = kind === 'transfer' ? (desk?.teams.find(({ team }) => team === text)?.name ?? text) : text
  return `${t(`macro.${kind}`)}${shown && `: ${shown}`}`
}

interface EditorProps {
  kinds: readonly Kind[]
  steps: readonly Step[]
  desk: Desk | null
  hint: string
  onChange: (steps: readonly Step[]) => void
}

export function StepsEditor({ kinds, steps, desk, hint, onChange }: EditorProps) {
  const t = useWords()
  const labels = useResource<SiteResponse<'Labels'>>('labels').value?.labels ?? []
  const change = (index: number, part: Partial<Step>) =>
    onChange(steps.map((step, each) => (each === index ? { ...step, ...part } : step)))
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
              value={step.kind}
              options={kinds.map(kind => [kind, t(`macro.${kind}`)] as const)}
              onPick={kind => change(index, { kind, text: kind === 'priority' ? 'high' : '' })}
            />
            {step.kind === 'transfer' ? (
              <SelectField
                isLabelHidden
                label={t('routing.team')}
                value={step.text}
                options={[
                  ['', t('macro.any_agent')],
                  ...(isAgent(step.text) ? [[step.text, step.text] as const] : []),
                  ...(desk?.teams ?? []).map(({ team, name: title }) => [team, title] as const),
                ]}
                onPick={text => change(index, { text })}
              />
            ) : (
              <StepText step={step} onText={text => change(index, { text })} />
            )}
            <button
              type="button"
              class="icon-button"
              aria-label={t('action.remove_named', { name: t(`macro.${step.kind}`) })}
              onClick={() => onChange(removeAt(steps, index))}
            >
              <Icon path={trash} size={16} />
            </button>
          </div>
        ))}
        <button
          type="button"
          class="btn ghost small align-start"
          onClick={() => onChange([...steps, { kind: 'say', text: '' }])}
        >
          <Icon path={plus} size={14} />
          {t('macro.add_step')}
        </button>
        <p class="hint">{hint}</p>
      </fieldset>
    </>
  )
}

function StepText({ step, onText }: { step: Step; onText: (text: string) => void }) {
  const t = useWords()
  if (isFlag(step.kind)) return <span />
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
  const shared = { class: 'input', dir: 'auto' as const, 'aria-label': label, value: step.text }
  if (step.kind === 'say' || step.kind === 'note')
    return <textarea {...shared} rows={2} required onInput={event => onText(event.currentTarget.value)} />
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
