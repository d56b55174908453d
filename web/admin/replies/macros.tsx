import { useState } from 'preact/hooks'
import type { MacroView } from '../../api/types.ts'
import { isSameName } from '../../ui/find-text.ts'
import { EditableList } from '../components/editable-list.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useConditionWords } from '../routing/words.ts'
import { saveRenamed } from '../site/all-or-nothing.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { actionOf, MACRO_KINDS, type Step, stepOf } from './step.ts'
import { type StepContext, stepWarnings } from './step-warnings.ts'
import { describeAction, StepsEditor } from './steps.tsx'
import { useTransferTargets } from './transfer-targets.ts'

export function Macros() {
  const t = useConditionWords()
  const context = { targets: useTransferTargets(), hasAgent: true }
  return (
    <EditableList<{ macros: readonly MacroView[] }, MacroView>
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
          <b dir="auto">{name}</b>{' '}
          {actions.some(action => stepWarnings(stepOf(action), context, t).length > 0) && (
            <span class="tag warn">{t('condition.has_warnings')}</span>
          )}
          <span class="truncate" dir="auto">
            {actions.map(action => describeAction(action, t, context.targets)).join(' · ')}
          </span>
        </>
      )}
      edit={(row, onClose, others) => <MacroSheet macro={row} others={others} context={context} onClose={onClose} />}
    />
  )
}

interface SheetProps {
  macro: MacroView | null
  others: readonly MacroView[]
  context: StepContext
  onClose: () => void
}

function MacroSheet({ macro, others, context, onClose }: SheetProps) {
  const t = useWords()
  const site = useSite()
  const [name, setName] = useState(macro?.name ?? '')
  const isTaken = others.some(each => isSameName(each.name, name))
  const [initial] = useState<readonly Step[]>(() => macro?.actions.map(stepOf) ?? [{ kind: 'say', text: '' }])
  const [steps, setSteps] = useState(initial)
  const pathOf = (each: string) => `macros/${encodeURIComponent(each)}`
  const save = () =>
    saveRenamed(site, pathOf(name.trim()), macro ? pathOf(macro.name) : null, { actions: steps.map(actionOf) })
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
      <StepsEditor
        kinds={MACRO_KINDS}
        steps={steps}
        context={context}
        hint={t('macro.last_step_hint')}
        onChange={setSteps}
      />
    </Sheet>
  )
}
