import { useState } from 'preact/hooks'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { RowSwitch, SelectField } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { formatPercent } from '../reports/report.ts'
import { ADMINS } from '../sections.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { type Experiment, type ExperimentList, experimentPath } from './experiment.ts'
import { ExperimentSheet } from './experiment-sheet.tsx'
import './experiments.css'
import { ExperimentReport } from './report.tsx'
import { useExperimentWords } from './words.ts'

/** The site's experiments, and the report of one of them. Only admins can change them. */
export function Experiments() {
  const t = useExperimentWords()
  const isReadOnly = !ADMINS.includes(useSite().role)
  const all = useResource<ExperimentList>('experiments').value?.experiments ?? []
  const [selected, select] = useState('')
  const shown = all.find(({ name }) => name === selected) ?? all.find(({ on }) => on) ?? all[0]
  return (
    <>
      <EditableList<ExperimentList, Experiment>
        description="experiments.description"
        addLabel="experiments.new"
        empty="experiments"
        path="experiments"
        isReadOnly={isReadOnly}
        rows={({ experiments }) => experiments}
        nameOf={({ name }) => name}
        pathOf={({ name }) => experimentPath(name)}
        removeWarning="experiments.remove_warning"
        renderRow={experiment => <ExperimentRow experiment={experiment} isReadOnly={isReadOnly} />}
        edit={(experiment, onClose, others) => (
          <ExperimentSheet experiment={experiment} others={others} onClose={onClose} />
        )}
      />
      {shown && (
        <section class="experiment-report">
          <SectionTitle text={t('experiment.report_title', { name: shown.name })}>
            {all.length > 1 && (
              <SelectField
                isLabelHidden
                label={t('experiment.report')}
                value={shown.name}
                options={all.map(({ name }) => [name, name] as const)}
                onPick={select}
              />
            )}
          </SectionTitle>
          <ExperimentReport
            name={shown.name}
            hasGreeting={shown.variants.some(({ greeting }) => Object.keys(greeting).length > 0)}
          />
        </section>
      )}
    </>
  )
}

function ExperimentRow({ experiment, isReadOnly }: { experiment: Experiment; isReadOnly: boolean }) {
  const t = useExperimentWords()
  const site = useSite()
  const { act, problem } = useAction()
  const { name, on, variants } = experiment
  const setEnabled = (on: boolean) => act(() => site.write('PUT', experimentPath(name), { on }))
  return (
    <div class="item-summary">
      {!isReadOnly && <RowSwitch label={name} isOn={on} onSwitch={on => void setEnabled(on)} />}
      <div class="experiment-row">
        <p>
          <b>{name}</b>{' '}
          <span class={`tag ${on ? 'ok' : ''}`}>{t(on ? 'experiment.running' : 'experiment.stopped')}</span>
        </p>
        <p class="muted numeric">
          {variants.map(each => `${each.name} ${formatPercent(each.percent / 100, t)}`).join(' · ')}
        </p>
        <ErrorMessage problem={problem} />
      </div>
    </div>
  )
}
