import { useState } from 'preact/hooks'
import type { MacroView } from '../../api/types.ts'
import { EditableList } from '../components/editable-list.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import type { Desk } from '../people/people-data.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { actionOf, describeAction, MACRO_KINDS, type Step, StepsEditor, stepOf } from './steps.tsx'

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
      <StepsEditor kinds={MACRO_KINDS} steps={steps} desk={desk} hint={t('macro.last_step_hint')} onChange={setSteps} />
    </Sheet>
  )
}
