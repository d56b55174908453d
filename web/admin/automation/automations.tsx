import { useState } from 'preact/hooks'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { RowSwitch } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import type { Desk } from '../people/people-data.ts'
import { describeAction } from '../replies/steps.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { examples, pathOf, type Rule } from './rule.ts'
import { RuleSheet } from './rule-sheet.tsx'
import { useRuleWords } from './words.ts'

type Rules = { automations: readonly Rule[] }

export function Automations() {
  const t = useRuleWords()
  const site = useSite()
  const desk = useResource<Desk>('desk').value
  const rules = useResource<Rules>('automations').value?.automations
  const [example, setExample] = useState<Rule | null>(null)
  const { act, problem } = useAction()
  const turn = ({ name, ...settings }: Rule, on: boolean) =>
    void act(() => site.write('PUT', pathOf({ name }), { ...settings, on }))
  const unused = rules ? examples(t).filter(({ name }) => rules.every(rule => rule.name !== name)) : []
  return (
    <>
      <EditableList<Rules, Rule>
        title="tab.automations"
        description="automation.description"
        addLabel="automation.new"
        empty="automations"
        path="automations"
        rows={({ automations }) => automations}
        nameOf={({ name }) => name}
        searchTextOf={({ when, actions }) => JSON.stringify([when, actions])}
        pathOf={pathOf}
        renderRow={rule => <Summary rule={rule} desk={desk} />}
        actions={rule => (
          <RowSwitch
            label={t('automation.enable_named', { name: rule.name })}
            isOn={rule.on ?? true}
            onSwitch={on => turn(rule, on)}
          />
        )}
        edit={(rule, onClose, others) => (
          <RuleSheet rule={rule} isNew={!rule} others={others} desk={desk} onClose={onClose} />
        )}
      />
      <ErrorMessage problem={problem} />
      {unused.length > 0 && (
        <section>
          <SectionTitle text={t('automation.examples')} level={2} />
          <ul class="rows">
            {unused.map(rule => (
              <li key={rule.name}>
                <div>
                  <Summary rule={rule} desk={desk} />
                </div>
                <span class="actions">
                  <button
                    type="button"
                    class="btn small"
                    aria-label={t('automation.use_named', { name: rule.name })}
                    onClick={() => setExample(rule)}
                  >
                    {t('automation.use')}
                  </button>
                </span>
              </li>
            ))}
          </ul>
        </section>
      )}
      {example && <RuleSheet rule={example} isNew others={rules ?? []} desk={desk} onClose={() => setExample(null)} />}
    </>
  )
}

const UNITS = [
  ['day', 86_400],
  ['hour', 3600],
  ['minute', 60],
] as const

function formatPeriod(seconds: number, locale: string): string {
  const [unit, size] = UNITS.find(([, each]) => seconds % each === 0) ?? ['second', 1]
  return new Intl.NumberFormat(locale, { style: 'unit', unit, unitDisplay: 'long' }).format(seconds / size)
}

function Summary({ rule, desk }: { rule: Rule; desk: Desk | null }) {
  const t = useRuleWords()
  const period = rule.after_s ? ` (${formatPeriod(rule.after_s, t.locale)})` : ''
  const actions = rule.actions.map(action => describeAction(action, t, desk))
  return (
    <>
      <b dir="auto">{rule.name}</b>
      <span class="truncate" dir="auto">
        {[t(`automation.${rule.trigger}`) + period, ...actions].join(' · ')}
      </span>
    </>
  )
}
