import { useState } from 'preact/hooks'
import { hasConditionWarnings } from '../../ui/conditions/warnings.ts'
import { describeClause } from '../../ui/conditions/wording.ts'
import { useEditorWords } from '../../ui/conditions/words.ts'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { RowSwitch } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { stepWarnings } from '../replies/step-warnings.ts'
import { describeAction } from '../replies/steps.tsx'
import { useConditionWords } from '../routing/words.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { draftOf, examples, pathOf, type Rule } from './rule.ts'
import { type RuleContext, useRuleContext } from './rule-context.ts'
import { RuleSheet } from './rule-sheet.tsx'
import { ruleWarnings } from './rule-warnings.ts'
import { useRuleWords } from './words.ts'

type Rules = { automations: readonly Rule[] }

export function Automations() {
  const t = useRuleWords()
  const site = useSite()
  const context = useRuleContext()
  const rules = useResource<Rules>('automations').value?.automations
  const [example, setExample] = useState<Rule | null>(null)
  const { act, problem } = useAction()
  const turn = ({ name }: Rule, on: boolean) => void act(() => site.write('PUT', pathOf({ name }), { on }))
  const unused = rules ? examples(t).filter(({ name }) => rules.every(rule => rule.name !== name)) : []
  return (
    <>
      <EditableList<Rules, Rule>
        description="automation.description"
        addLabel="automation.new"
        empty="automations"
        path="automations"
        rows={({ automations }) => automations}
        nameOf={({ name }) => name}
        searchTextOf={({ when, actions }) => JSON.stringify([when, actions])}
        pathOf={pathOf}
        renderRow={rule => <Summary rule={rule} context={context} isSaved />}
        actions={rule => (
          <RowSwitch
            label={t('automation.enable_named', { name: rule.name })}
            isOn={rule.on ?? true}
            onSwitch={on => turn(rule, on)}
          />
        )}
        edit={(rule, onClose, others) => (
          <RuleSheet rule={rule} isNew={!rule} others={others} context={context} onClose={onClose} />
        )}
      />
      <ErrorMessage problem={problem} />
      {unused.length > 0 && (
        <section>
          <SectionTitle text={t('automation.examples')} />
          <ul class="rows">
            {unused.map(rule => (
              <li key={rule.name}>
                <div>
                  <Summary rule={rule} context={context} />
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
      {example && (
        <RuleSheet rule={example} isNew others={rules ?? []} context={context} onClose={() => setExample(null)} />
      )}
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

function Summary({ rule, context, isSaved }: { rule: Rule; context: RuleContext; isSaved?: boolean }) {
  const t = useRuleWords()
  const tCondition = useConditionWords()
  const tEditor = useEditorWords()
  const draft = draftOf(rule)
  const warnings = [
    ...draft.steps.map(step => stepWarnings(step, context, tCondition)),
    ruleWarnings(draft, context, t),
  ].flat()
  const hasWarnings = warnings.length > 0 || hasConditionWarnings(draft.when, context.facts, tEditor)
  const period = rule.after_s ? ` (${formatPeriod(rule.after_s, t.locale)})` : ''
  const conditions = draft.when.map(clause => describeClause(clause, context.facts, tEditor))
  const actions = rule.actions.map(action => describeAction(action, tCondition, context.targets))
  return (
    <>
      <b dir="auto">{rule.name}</b>{' '}
      {isSaved && hasWarnings && <span class="tag warn">{tCondition('condition.has_warnings')}</span>}
      <span class="truncate" dir="auto">
        {[t(`automation.${rule.trigger}`) + period, ...conditions, ...actions].join(' · ')}
      </span>
    </>
  )
}
