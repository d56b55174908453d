import { EditableList } from '../components/editable-list.tsx'
import { RowSwitch } from '../components/form.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Trigger } from './trigger.ts'
import { TriggerSheet } from './trigger-sheet.tsx'

const pathOf = ({ name }: Trigger) => `triggers/${encodeURIComponent(name)}`

/** The triggers that prompt visitors before they write, and how often visitors replied. */
export function Triggers() {
  const say = useWords()
  const site = useSite()
  const { act } = useAction()
  const toggle = (trigger: Trigger) => {
    const { name, spoken, answered, ...rule } = trigger
    void act(() => site.write('PUT', pathOf(trigger), { ...rule, enabled: !trigger.enabled }))
  }
  return (
    <EditableList<{ triggers: readonly Trigger[] }, Trigger>
      title="tab.triggers"
      about="trig.about"
      addLabel="trig.one"
      path="triggers"
      rows={({ triggers }) => triggers}
      nameOf={({ name }) => name}
      searchTextOf={({ text }) => text}
      pathOf={pathOf}
      removeWarning="trig.remove_why"
      renderRow={trigger => (
        <div class="trigger">
          <RowSwitch label={trigger.name} isOn={trigger.enabled} onSwitch={() => toggle(trigger)} />
          <div>
            <b dir="auto">{trigger.name}</b>{' '}
            <span class="quiet num">
              {say('trig.counts', { n: trigger.spoken ?? 0, answered: trigger.answered ?? 0 })}
            </span>
            <span class="cut" dir="auto">
              {trigger.text}
            </span>
          </div>
        </div>
      )}
      edit={(row, onClose, others) => <TriggerSheet trigger={row} others={others} onClose={onClose} />}
    />
  )
}
