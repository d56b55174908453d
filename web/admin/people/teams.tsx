import { useState } from 'preact/hooks'
import { pen } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Warnings } from '../../ui/warning.tsx'
import { AsyncContent, EmptyState, PageActions } from '../components/section.tsx'
import { useResource } from '../site/use-site.ts'
import { type AdminTranslator, useWords } from '../words.ts'
import { type Desk, type TeamSettings, unstaffedTeams, useNames } from './people-data.ts'
import { TeamSheet } from './team-sheet.tsx'

const AVATARS_MAX = 4
const NEW_TEAM: TeamSettings = { team: '', name: '', accept_s: 0, helps: false, shares: false }

/** Describes how a team gets conversations, such as "Accept within 30 s; takes overflow". */
function describeTeam({ accept_s, helps }: TeamSettings, t: AdminTranslator): string {
  const assignment = accept_s ? t('team.accept_within', { n: accept_s }) : t('team.automatic')
  return helps ? `${assignment}${t('team.overflow_suffix')}` : assignment
}

export function Teams() {
  const t = useWords()
  const resource = useResource<Desk>('desk')
  const people = useNames()
  const isActive = (agent: string) => !people.some(each => each.agent === agent && each.suspended)
  const [opened, open] = useState<TeamSettings | null>(null)
  return (
    <>
      <PageActions>
        {resource.value?.teams.length !== 0 && (
          <button type="button" class="btn primary small" onClick={() => open(NEW_TEAM)}>
            <Icon path={plus} size={14} />
            {t('team.new')}
          </button>
        )}
      </PageActions>
      <Warnings texts={unstaffedTeams(resource.value, people).map(({ name }) => t('team.no_members', { name }))} />
      <AsyncContent path="desk" resource={resource}>
        {({ teams, seats }) =>
          teams.length === 0 ? (
            <EmptyState title={t('team.empty')} text={t('team.empty_description')}>
              <button type="button" class="btn primary" onClick={() => open(NEW_TEAM)}>
                {t('team.new')}
              </button>
            </EmptyState>
          ) : (
            <div class="table">
              <table>
                <thead>
                  <tr>
                    <th>{t('common.name')}</th>
                    <th>{t('tab.people')}</th>
                    <th class="hide-on-phone">{t('team.assignment')}</th>
                    <th>
                      <span class="sr-only">{t('action.edit')}</span>
                    </th>
                  </tr>
                </thead>
                <tbody>
                  {teams.map(team => (
                    <tr key={team.team}>
                      <td>
                        <span class="truncate" dir="auto">
                          {team.name}
                        </span>
                      </td>
                      <td>
                        <Avatars
                          agents={seats
                            .filter(seat => seat.teams.includes(team.team))
                            .map(({ agent }) => agent)
                            .filter(isActive)}
                          people={people}
                        />
                      </td>
                      <td class="muted hide-on-phone">{describeTeam(team, t)}</td>
                      <td>
                        <span class="actions">
                          <button
                            type="button"
                            class="icon-button small"
                            aria-label={t('action.edit_named', { name: team.name })}
                            onClick={() => open(team)}
                          >
                            <Icon path={pen} size={16} />
                          </button>
                        </span>
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            </div>
          )
        }
      </AsyncContent>
      {opened && resource.value && (
        <TeamSheet team={opened} desk={resource.value} people={people} onClose={() => open(null)} />
      )}
    </>
  )
}

function Avatars({ agents, people }: { agents: readonly string[]; people: ReturnType<typeof useNames> }) {
  const names = agents.map(agent => people.find(each => each.agent === agent)?.name ?? agent)
  return (
    <span class="avatars" title={names.join(', ')}>
      <span class="sr-only">{names.join(', ')}</span>
      {agents.slice(0, AVATARS_MAX).map((agent, index) => (
        <Avatar key={agent} id={agent} name={names[index] ?? agent} size={24} />
      ))}
      {agents.length > AVATARS_MAX && (
        <span class="avatar size-24" aria-hidden="true">
          +{agents.length - AVATARS_MAX}
        </span>
      )}
    </span>
  )
}
