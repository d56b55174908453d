import type { SiteResponse } from '../../api/schemas.ts'
import { CHANNELS } from '../../ui/channels.ts'
import { Collapsible, Switch, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent } from '../components/section.tsx'
import type { Desk } from '../people/people-data.ts'
import { useDraft } from '../site/use-draft.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { DurationField } from './duration-field.tsx'
import './sla.css'

type ChannelTargets = SiteResponse<'ChannelSla'>
type SlaSettings = Omit<SiteResponse<'SlaSettings'>, 'channels'> & { channels?: readonly ChannelTargets[] }
type TeamTargets = SlaSettings['teams'][number]

const PATH = 'sla'
const TARGETS = ['first_response', 'next_response'] as const

type Targets = Omit<TeamTargets, 'team'>
const hasTarget = (targets: Targets) => TARGETS.some(target => targets[`${target}_seconds`] !== null)

/** The site's response time targets, and those of its teams and channels. */
export function Sla() {
  const t = useWords()
  const resource = useResource<SlaSettings>(PATH)
  return (
    <>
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
    change({ teams: hasTarget(next) ? [...others, next] : others })
  }
  const channels = value.channels ?? []
  const channelTargets = (channel: ChannelTargets['channel']): ChannelTargets =>
    channels.find(each => each.channel === channel) ?? {
      channel,
      first_response_seconds: null,
      next_response_seconds: null,
    }
  const changeChannel = (next: ChannelTargets) => {
    const others = channels.filter(({ channel }) => channel !== next.channel)
    change({ channels: hasTarget(next) ? [...others, next] : others })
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
            <TargetFields
              key={team}
              name={name}
              placeholder={t('sla_targets.site_target')}
              targets={targetsOf(team)}
              onChange={changeTeam}
            />
          ))}
        </Collapsible>
      )}
      <Collapsible title={t('sla_targets.channels')} isOpen={Boolean(saved.channels?.length)}>
        {CHANNELS.map(channel => (
          <TargetFields
            key={channel}
            name={t(`channel.${channel}`)}
            placeholder={t('sla_targets.inherited')}
            targets={channelTargets(channel)}
            onChange={changeChannel}
          />
        ))}
      </Collapsible>
    </SaveForm>
  )
}

interface TargetFieldsProps<Value> {
  name: string
  placeholder: string
  targets: Value
  onChange: (targets: Value) => void
}

function TargetFields<Value extends Targets>({ name, placeholder, targets, onChange }: TargetFieldsProps<Value>) {
  const t = useWords()
  return (
    <fieldset class="team-targets">
      <legend dir="auto">{name}</legend>
      <div class="two-columns">
        {TARGETS.map(target => (
          <DurationField
            key={target}
            label={t(`sla_targets.${target}`)}
            placeholder={placeholder}
            seconds={targets[`${target}_seconds`]}
            onChange={seconds => onChange({ ...targets, [`${target}_seconds`]: seconds })}
          />
        ))}
      </div>
    </fieldset>
  )
}
