import { useState } from 'preact/hooks'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Example, FirstStep, useFirstStepWords } from '../components/first-step.tsx'
import { RowSwitch } from '../components/form.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { NEW_TRIGGER, type Trigger } from './trigger.ts'
import { TriggerSheet } from './trigger-sheet.tsx'

const pathOf = ({ name }: Trigger) => `triggers/${encodeURIComponent(name)}`

const after = (seconds: number) => [
  { fact: 'visit.page_s', at_least: seconds },
  { fact: 'online', is: ['true'] },
]
const EXAMPLES: readonly (readonly ['pricing' | 'checkout' | 'returning', Trigger['when']])[] = [
  ['pricing', [{ fact: 'page', matches: ['*/pricing*'] }, ...after(30)]],
  ['checkout', [{ fact: 'page', matches: ['*/checkout*'] }, ...after(60)]],
  ['returning', [{ fact: 'visit.count', at_least: 3 }, ...after(10)]],
]

/** The triggers that prompt visitors before they write, and how often visitors replied. */
export function Triggers() {
  const t = useFirstStepWords()
  const [example, setExample] = useState(NEW_TRIGGER)
  return (
    <EditableList<{ triggers: readonly Trigger[] }, Trigger>
      description="trigger.description"
      addLabel="trigger.new"
      path="triggers"
      rows={({ triggers }) => triggers}
      nameOf={({ name }) => name}
      searchTextOf={({ text }) => text}
      pathOf={pathOf}
      removeWarning="trigger.remove_warning"
      renderRow={trigger => <TriggerRow trigger={trigger} />}
      empty={add => (
        <FirstStep feature="triggers" addLabel="trigger.new" onAdd={add}>
          {EXAMPLES.map(([key, when]) => (
            <Example
              key={key}
              title={t(`trigger_example.${key}`)}
              text={t(`trigger_example.${key}_about`)}
              onPick={() => {
                setExample({
                  ...NEW_TRIGGER,
                  name: t(`trigger_example.${key}`),
                  text: t(`trigger_example.${key}_text`),
                  when,
                })
                add()
              }}
            />
          ))}
        </FirstStep>
      )}
      edit={(row, onClose, others) => (
        <TriggerSheet
          trigger={row}
          example={example}
          others={others}
          onClose={() => {
            setExample(NEW_TRIGGER)
            onClose()
          }}
        />
      )}
    />
  )
}

function TriggerRow({ trigger }: { trigger: Trigger }) {
  const t = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const { name, spoken, answered } = trigger
  const toggle = () => act(() => site.write('PUT', pathOf(trigger), { enabled: !trigger.enabled }))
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
