import { useState } from 'preact/hooks'
import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import type { MacroView } from '../../api/types.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { EditableList } from '../components/editable-list.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { removeAt } from '../list.ts'
import type { Desk } from '../people/people-data.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { type AdminTranslator, useWords } from '../words.ts'

const KINDS = ['say', 'note', 'label', 'unlabel', 'snooze', 'transfer', 'close'] as const
type Kind = (typeof KINDS)[number]
type Action = MacroView['actions'][number]

interface Step {
  kind: Kind
  /** The number of hours for `snooze`, and the ID of a team or an agent for `transfer`. */
  text: string
}

const HOUR = 3600
/** Only the API creates transfers to an agent, such as `a17`. The form must keep them. */
const isAgent = (id: string) => id.startsWith('a')
const kindOf = (action: Action) => KINDS.find(kind => kind in action) ?? 'say'

function stepOf(action: Action): Step {
  const kind = kindOf(action)
  const value = action[kind]
  if (kind === 'snooze') return { kind, text: String(Number(value) / HOUR) }
  if (kind === 'transfer') {
    const { agent, team } = value as SiteSchema<'To'>
    return { kind, text: agent ?? team ?? '' }
  }
  return { kind, text: String(value) }
}

function actionOf({ kind, text }: Step): Action {
  if (kind === 'snooze') return { snooze: Math.round(Number(text) * HOUR) }
  if (kind === 'transfer' && isAgent(text)) return { transfer: { agent: text } }
  if (kind === 'transfer') return { transfer: text ? { team: text } : {} }
  return { [kind]: text }
}

const describeAction = (action: Action, t: AdminTranslator, desk: Desk | null) => {
  const { kind, text } = stepOf(action)
  const shown = kind === 'transfer' ? (desk?.teams.find(({ team }) => team === text)?.name ?? text) : text
  return `${t(`macro.${kind}`)}${shown && `: ${shown}`}`
}

export function Macros() {
  const t = useWords()
  const desk = useResource<Desk>('desk').value
  return (
    <EditableList<{ macros: readonly MacroView[] }, MacroView>
      title="tab.macros"
      description="macro.description"
      addLabel="macro.new"
      empty="macros"
      path="macros"
      rows={({ macros }) => macros}
      nameOf={({ name }) => name}
      searchTextOf={({ actions }) => JSON.stringify(actions)}
      pathOf={({ name }) => `macros/${encodeURIComponent(name)}`}
      renderRow={({ name, actions }) => (
        <>
          <b dir="auto">{name}</b>
          <span class="truncate" dir="auto">
            {actions.map(action => describeAction(action, t, desk)).join(' · ')}
          </span>
        </>
      )}
      edit={(row, onClose, others) => <MacroSheet macro={row} others={others} desk={desk} onClose={onClose} />}
    />
  )
}

interface SheetProps {
  macro: MacroView | null
  others: readonly MacroView[]
  desk: Desk | null
  onClose: () => void
}

function MacroSheet({ macro, others, desk, onClose }: SheetProps) {
  const t = useWords()
  const site = useSite()
  const [name, setName] = useState(macro?.name ?? '')
  const isTaken = others.some(each => each.name === name.trim())
  const [initial] = useState<readonly Step[]>(() => macro?.actions.map(stepOf) ?? [{ kind: 'say', text: '' }])
  const [steps, setSteps] = useState(initial)
  const labels = useResource<SiteResponse<'Labels'>>('labels').value?.labels ?? []
  const change = (index: number, part: Partial<Step>) =>
    setSteps(steps.map((step, each) => (each === index ? { ...step, ...part } : step)))
  const save = async () => {
    await site.write('PUT', `macros/${encodeURIComponent(name.trim())}`, { actions: steps.map(actionOf) })
    if (macro && macro.name !== name.trim()) await site.write('DELETE', `macros/${encodeURIComponent(macro.name)}`)
  }
  return (
    <Sheet
      title={macro?.name ?? t('macro.new')}
      isWide
      onClose={onClose}
      save={save}
      isChanged={steps !== initial || name !== (macro?.name ?? '')}
    >
      <TextField
        label={t('common.name')}
        error={isTaken ? t('common.name_taken') : undefined}
        required
        maxLength={100}
        value={name}
        onText={setName}
      />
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
              options={KINDS.map(kind => [kind, t(`macro.${kind}`)] as const)}
              onPick={kind => change(index, { kind, text: '' })}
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
              onClick={() => setSteps(removeAt(steps, index))}
            >
              <Icon path={trash} size={16} />
            </button>
          </div>
        ))}
        <button
          type="button"
          class="btn ghost small align-start"
          onClick={() => setSteps([...steps, { kind: 'say', text: '' }])}
        >
          <Icon path={plus} size={14} />
          {t('macro.add_step')}
        </button>
        <p class="hint">{t('macro.last_step_hint')}</p>
      </fieldset>
    </Sheet>
  )
}

function StepText({ step, onText }: { step: Step; onText: (text: string) => void }) {
  const t = useWords()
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
