import type { SiteResponse } from '../../api/schemas.ts'
import { Collapsible, Switch, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import type { Desk } from '../people/people-data.ts'
import { useDraft } from '../site/use-draft.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { DurationField } from './duration-field.tsx'
import './sla.css'

type SlaSettings = SiteResponse<'SlaSettings'>
type TeamTargets = SlaSettings['teams'][number]

const PATH = 'sla'
const TARGETS = ['first_response', 'next_response'] as const

/** The site's response time targets, and those of its teams. */
export function Sla() {
  const t = useWords()
  const resource = useResource<SlaSettings>(PATH)
  return (
    <>
      <SectionTitle text={t('nav.sla')} />
      <p class="description">{t('sla_targets.description')}</p>
      <AsyncContent path={PATH} resource={resource}>
        {saved => <Settings saved={saved} />}
      </AsyncContent>
    </>
  )
}

function Settings({ saved }: { saved: SlaSettings }) {
  const t = useWords()
  const site = useSite()
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const draft = useDraft(saved, body => site.write('PUT', PATH, body))
  const { value, change } = draft
  const targetsOf = (team: string): TeamTargets =>
    value.teams.find(each => each.team === team) ?? { team, first_response_seconds: null, next_response_seconds: null }
  const changeTeam = (next: TeamTargets) => {
    const others = value.teams.filter(({ team }) => team !== next.team)
    const hasTarget = TARGETS.some(target => next[`${target}_seconds`] !== null)
    change({ teams: hasTarget ? [...others, next] : others })
  }
  return (
    <SaveForm draft={draft}>
      <div class="two-columns">
        {TARGETS.map(target => (
          <DurationField
            key={target}
            label={t(`sla_targets.${target}`)}
            hint={t(`sla_targets.${target}_hint`)}
            placeholder={t('sla_targets.no_target')}
            seconds={value[`${target}_seconds`]}
            onChange={seconds => change({ [`${target}_seconds`]: seconds })}
          />
        ))}
      </div>
      <TextField
        label={t('sla_targets.warning')}
        hint={t('sla_targets.warning_hint')}
        type="number"
        required
        min={1}
        max={99}
        value={String(value.warning_percent || '')}
        onText={text => change({ warning_percent: Number(text) })}
      />
      <Switch
        label={t('sla_targets.business_hours')}
        hint={t('sla_targets.business_hours_hint')}
        isOn={value.business_hours}
        onSwitch={business_hours => change({ business_hours })}
      />
      {teams.length > 0 && (
        <Collapsible title={t('sla_targets.teams')} isOpen={saved.teams.length > 0}>
          {teams.map(({ team, name }) => (
            <fieldset key={team} class="team-targets">
              <legend dir="auto">{name}</legend>
              <div class="two-columns">
                {TARGETS.map(target => (
                  <DurationField
                    key={target}
                    label={t(`sla_targets.${target}`)}
                    placeholder={t('sla_targets.site_target')}
                    seconds={targetsOf(team)[`${target}_seconds`]}
                    onChange={seconds => changeTeam({ ...targetsOf(team), [`${target}_seconds`]: seconds })}
                  />
                ))}
              </div>
            </fieldset>
          ))}
        </Collapsible>
      )}
    </SaveForm>
  )
}
