import { useState } from 'preact/hooks'
import { CAPACITY_MAX } from '../../api/people.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import type { AgentView } from '../../api/types.ts'
import { resolveUrl } from '../../protocol/api.ts'
import { pen } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { plus } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { Icon } from '../../ui/icon.tsx'
import { Warnings } from '../../ui/warning.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { TextField } from '../components/form.tsx'
import { AsyncContent, PageActions } from '../components/section.tsx'
import { ImportSheet } from '../import/import-sheet.tsx'
import { peopleImporter } from '../import/importers.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type LinkToCopy, useEmails } from './emails.ts'
import { Invite } from './invite.tsx'
import { PasswordLink } from './password-link.tsx'
import { type Desk, rankOf, seatOf, unstaffedTeams } from './people-data.ts'
import { PersonMenu } from './person-menu.tsx'
import { PersonSheet } from './person-sheet.tsx'
import { useAuthWords } from './words.ts'

type OpenSheet =
  { sheet: 'invite' | 'import' } | { sheet: 'edit'; person: AgentView } | ({ sheet: 'link'; name: string } & LinkToCopy)
/** Lists with at least this many people get a search field. */
const SEARCH_ROWS_MIN = 12

export const nameOf = ({ display_name, name }: AgentView) => display_name || name

export function People() {
  const t = useWords()
  const tAuth = useAuthWords()
  const site = useSite()
  const resource = useResource<SiteResponse<'Agents'>>('agents')
  const desk = useResource<Desk>('desk').value
  const signIn = useResource<SiteResponse<'SignInSettings'>>('sign-in').value
  const hasFactor = ({ agent }: AgentView) => signIn?.with_second_factor.includes(agent) ?? false
  const keys = useResource<SiteResponse<'Keys'>>('keys').value?.keys ?? []
  const keysOf = ({ agent }: AgentView) => keys.filter(key => key.created_by === agent).map(key => key.name)
  const [opened, open] = useState<OpenSheet | null>(null)
  const [query, setQuery] = useState('')
  const { canSend, emails } = useEmails()
  const [sentTo, setSentTo] = useState('')
  const showLink = (link: LinkToCopy, name: string) => {
    setSentTo('')
    open({ sheet: 'link', ...link, name })
  }
  const { act, problem } = useAction()
  const detailsOf = ({ agent, name, display_name }: AgentView) =>
    [...new Set([name, emails.get(agent)?.email])].filter(text => text && text !== (display_name || name)).join(' · ')
  const isMatch = (person: AgentView) => matchesQuery(`${nameOf(person)} ${detailsOf(person)}`, query)
  const teamsOf = (agent: string) =>
    (desk?.teams ?? []).filter(({ team }) => seatOf(desk, agent).teams.includes(team)).map(({ name }) => name)
  const capacityOf = ({ agent, role }: AgentView) => {
    const { capacity } = seatOf(desk, agent)
    return role === 'viewer' || !desk ? '–' : capacity === CAPACITY_MAX ? t('teammate.no_limit') : capacity
  }
  return (
    <>
      <PageActions>
        <button type="button" class="btn small" onClick={() => open({ sheet: 'import' })}>
          {t('csv.import')}
        </button>
        <button type="button" class="btn primary small" onClick={() => open({ sheet: 'invite' })}>
          <Icon path={plus} size={14} />
          {t('teammate.invite')}
        </button>
      </PageActions>
      <Warnings
        texts={unstaffedTeams(desk, resource.value?.agents ?? []).map(({ name }) => t('team.no_members', { name }))}
      />
      <ErrorMessage problem={problem} />
      <p class="confirmation" role="status">
        {sentTo && !problem && t('teammate.link_sent', { address: sentTo })}
      </p>
      <AsyncContent path="agents" resource={resource}>
        {({ agents }) => (
          <>
            {agents.length >= SEARCH_ROWS_MIN && (
              <TextField label={t('action.search')} value={query} onText={setQuery} />
            )}
            <div class="table people-table">
              <table>
                <thead>
                  <tr>
                    <th>{t('common.name')}</th>
                    <th>{t('teammate.role')}</th>
                    <th class="hide-on-phone">{t('inbox.teams')}</th>
                    <th class="align-end hide-on-phone">{t('teammate.concurrent')}</th>
                    <th>
                      <span class="sr-only">{t('more')}</span>
                    </th>
                  </tr>
                </thead>
                <tbody>
                  {agents.filter(isMatch).map(person => (
                    <tr key={person.agent}>
                      <td>
                        <span class="person">
                          <Avatar
                            name={nameOf(person)}
                            id={person.agent}
                            picture={resolveUrl(site.api.nodes[0], person.picture)}
                            size={28}
                          />
                          <span class="truncate" dir="auto">
                            {nameOf(person)}
                            <small class="truncate">{detailsOf(person)}</small>
                          </span>
                        </span>
                      </td>
                      <td>
                        <span class="no-wrap">{t(`role.${person.role}`)}</span>
                        {person.suspended && <span class="tag warn">{t('teammate.suspended')}</span>}
                        {person.invited && <span class="tag info">{t('teammate.invited')}</span>}
                        {hasFactor(person) && <span class="tag">{tAuth('teammate.has_factor')}</span>}
                        {signIn?.with_sso.includes(person.agent) && (
                          <span class="tag">{tAuth('teammate.has_sso')}</span>
                        )}
                        {emails.get(person.agent)?.self_saved && (
                          <span class="tag">{tAuth('teammate.self_saved')}</span>
                        )}
                      </td>
                      <td class="hide-on-phone">{teamsOf(person.agent).join(', ') || <span class="muted">–</span>}</td>
                      <td class="align-end numeric hide-on-phone">{capacityOf(person)}</td>
                      <td>
                        {rankOf(person.role) <= rankOf(site.role) && (
                          <span class="actions">
                            <button
                              type="button"
                              class="icon-button small"
                              aria-label={t('action.edit_named', { name: nameOf(person) })}
                              onClick={() => open({ sheet: 'edit', person })}
                            >
                              <Icon path={pen} size={16} />
                            </button>
                            <PersonMenu
                              person={person}
                              act={act}
                              hasFactor={hasFactor(person)}
                              keys={keysOf(person)}
                              canEmail={canSend && emails.has(person.agent)}
                              onSent={setSentTo}
                              onLink={link => showLink(link, nameOf(person))}
                            />
                          </span>
                        )}
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            </div>
          </>
        )}
      </AsyncContent>
      {opened?.sheet === 'invite' && <Invite onClose={() => open(null)} onSent={setSentTo} onLink={showLink} />}
      {opened?.sheet === 'import' && (
        <ImportSheet importer={peopleImporter} teams={desk?.teams ?? []} onClose={() => open(null)} />
      )}
      {opened?.sheet === 'edit' && desk && (
        <PersonSheet
          person={opened.person}
          desk={desk}
          address={emails.get(opened.person.agent)}
          keys={keysOf(opened.person)}
          onClose={() => open(null)}
        />
      )}
      {opened?.sheet === 'link' && <PasswordLink {...opened} onClose={() => open(null)} />}
    </>
  )
}
