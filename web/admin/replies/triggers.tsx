import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { RowSwitch } from '../components/form.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Trigger } from './trigger.ts'
import { TriggerSheet } from './trigger-sheet.tsx'

const pathOf = ({ name }: Trigger) => `triggers/${encodeURIComponent(name)}`

/** The triggers that prompt visitors before they write, and how often visitors replied. */
export function Triggers() {
  return (
    <EditableList<{ triggers: readonly Trigger[] }, Trigger>
      title="tab.triggers"
      description="trigger.description"
      addLabel="trigger.new"
      path="triggers"
      rows={({ triggers }) => triggers}
      nameOf={({ name }) => name}
      searchTextOf={({ text }) => text}
      pathOf={pathOf}
      removeWarning="trigger.remove_warning"
      renderRow={trigger => <TriggerRow trigger={trigger} />}
      edit={(row, onClose, others) => <TriggerSheet trigger={row} others={others} onClose={onClose} />}
    />
  )
}

function TriggerRow({ trigger }: { trigger: Trigger }) {
  const t = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const { name, spoken, answered, ...rule } = trigger
  const toggle = () => act(() => site.write('PUT', pathOf(trigger), { ...rule, enabled: !trigger.enabled }))
  return (
    <div class="item-summary">
      <RowSwitch label={name} isOn={trigger.enabled} onSwitch={() => void toggle()} />
      <div>
        <b dir="auto">{name}</b>{' '}
        <span class="muted numeric">{t('trigger.stats', { n: spoken ?? 0, answered: answered ?? 0 })}</span>
        <span class="truncate" dir="auto">
          {trigger.text}
        </span>
        <ErrorMessage problem={problem} />
      </div>
    </div>
  )
}
