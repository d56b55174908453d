import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import type { HitView } from '../../api/types.ts'
import { bubble, mail } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { isChannel } from '../../ui/channels.ts'
import { search, users } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { KeyboardHints } from '../../ui/keyboard-hints.tsx'
import { keyLabels } from '../../ui/keys.ts'
import { personName, visitorName } from '../../ui/names.ts'
import type { Group, Option } from '../../ui/picker.tsx'
import { useStore } from '../../ui/store.ts'
import { timeFormats } from '../../ui/times.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { COMMANDS, type Command } from '../commands.ts'
import { NO_RESULTS, quickSearch } from '../desk/quick-search.ts'
import { isShortNumber, ticketNumberIn } from '../desk/search-messages.ts'
import { plainSnippet } from '../desk/snippet.ts'
import { filterView } from '../desk/views.ts'
import { SearchNotice } from '../outage/search-notice.tsx'
import { isSupervisor } from '../permissions.ts'
import { isPhone, useDesk, useScreen } from '../use-screen.ts'
import { EmailAuthor } from './hit-author.tsx'
import { Picker } from './picker.tsx'
import { useDialogWords } from './words.ts'

const DEBOUNCE_MS = 200
const OTHERS_MAX = 6

const isSelectionCommand = (command: string) => command.startsWith('bulk.')

/** Searches commands, views, customers and messages. */
export function CommandPalette() {
  const t = useDialogWords()
  const screen = useScreen()
  const { people, site, me } = useDesk()
  const { saved, viewCounts } = useStore(screen.lists)
  const [query, setQuery] = useState('')
  const { hits, customers: visitors, ticket, status, isStale, retry } = useQuickSearch(query)
  const searchText = query.trim()

  const optionOf = (command: Command): Option => ({
    key: command.name,
    text: t(command.name),
    icon: command.icon,
    hint: command.key && keyLabels(command.key).map(key => <kbd key={key}>{key}</kbd>),
    pick: () => command.run(screen),
  })
  const can = (group: Command['group']) =>
    COMMANDS.filter(
      command => command.group === group && command.name !== 'inbox.search' && (!command.can || command.can(screen)),
    ).map(optionOf)
  const views: Option[] = [
    ...(site?.teams ?? []).map(({ team, name }) => ({
      key: `team ${team}`,
      text: name,
      icon: users,
      pick: () => screen.openView(`team:${team}`),
    })),
    ...(viewCounts.site?.mailboxes ?? []).map(({ mailbox }) => ({
      key: `mailbox ${mailbox}`,
      text: screen.lists.mailboxTitle(mailbox),
      icon: mail,
      pick: () => screen.openView(`mailbox:${mailbox}`),
    })),
    ...(viewCounts.site?.channels ?? [])
      .map(({ channel }) => channel)
      .filter(isChannel)
      .map(channel => ({
        key: `channel ${channel}`,
        text: t(`channel.${channel}`),
        icon: bubble,
        pick: () => screen.openView(`channel:${channel}`),
      })),
    ...saved.map(({ name }) => ({
      key: `saved ${name}`,
      text: name,
      icon: search,
      pick: () => screen.openView(`saved:${name}`),
    })),
  ]
  // A name alone is a search. Teammates are offered only after the verb, as in "transfer Sam".
  const verb = t('action.transfer').toLowerCase()
  const recipient = searchText.toLowerCase().startsWith(verb) ? searchText.slice(verb.length).trim() : ''
  const transfers: Option[] =
    !recipient || !screen.can('transfer')
      ? []
      : people
          .filter(({ agent, suspended, invited }) => agent !== me.agent && !suspended && !invited)
          .filter(
            ({ name }) => matchesQuery(name, recipient) || matchesQuery(t('transfer.to_named', { name }), searchText),
          )
          .slice(0, OTHERS_MAX)
          .map(({ agent, name }) => ({
            key: `person ${agent}`,
            text: t('transfer.to_named', { name }),
            avatar: <AgentAvatar agent={agent} size={20} />,
            pick: () => screen.transfer({ agent, ...(isSupervisor(me.role) && { force: true }) }),
          }))
  // These change the conversation, so they match only from their first letter: "Sol" must not find "Resolve".
  const commands = [
    ...can('bulk'),
    ...can('list').filter(({ key }) => !isSelectionCommand(key)),
    ...can('conversation'),
  ].filter(({ text }) => text.toLowerCase().startsWith(searchText.toLowerCase()))
  const authorOf = (hit: HitView) => {
    if (hit.author) return personName(people, hit.author)
    const row = screen.lists.row(hit.session)
    const customer = visitorName(row, hit.session, t)
    const isEmail = hit.by === 'visitor' && row?.channel === 'email'
    return isEmail ? <EmailAuthor api={screen.desk.api} hit={hit} fallback={customer} /> : customer
  }
  const found: Option[] = hits.map(hit => ({
    key: `hit ${hit.session} ${hit.seq}`,
    text: plainSnippet(hit)
      .map(({ text }) => text)
      .join(''),
    icon: bubble,
    hint: (
      <span>
        {authorOf(hit)} · {timeFormats(t.locale).ago(hit.ts, t('now'))}
      </span>
    ),
    isStale,
    pick: () => screen.select(hit.session, hit.seq),
  }))
  if (searchText) {
    found.push({
      key: 'all',
      text: t('palette.all_results', { text: searchText }),
      icon: search,
      // A number means its conversation, which is still being looked up.
      isStale: isStale && ticketNumberIn(searchText) !== undefined,
      pick: () => screen.openView(filterView({ q: searchText })),
    })
  }
  // On a phone the keyboard would cover the conversation.
  const open = (session: string) => (isPhone() ? screen.select(session) : screen.selectAndFocus(session))
  // The latest conversation may be in any of the customer's sessions.
  const openLatest = (session: string) =>
    screen.desk.api.get<SiteResponse<'CustomerTimeline'>>(`customers/${session}/timeline?limit=1`).then(
      ({ sessions }) => open(sessions[0]?.session ?? session),
      () => open(session),
    )
  const customers: Option[] = visitors.map(({ session, visitor, name, email, phone, conversations, at_ms }) => ({
    key: `visitor ${session}`,
    text: visitorName({ session, name: name ?? email ?? phone }, session, t),
    avatar: <Avatar name={name} id={visitor} size={20} />,
    hint: [email ?? phone, timeFormats(t.locale).ago(at_ms, t('now'))].filter(Boolean).join(' · '),
    isStale,
    pick: () => (conversations > 0 ? void openLatest(session) : screen.openPage('customers', session)),
  }))
  const numbered: Option[] = (ticket ? [ticket] : []).map(({ session, number, subject }) => ({
    key: `ticket ${session}`,
    text: [`#${number}`, subject].filter(Boolean).join(' '),
    icon: bubble,
    isStale,
    pick: () => open(session),
  }))
  const matching = (options: readonly Option[], max = OTHERS_MAX) =>
    options.filter(({ text }) => matchesQuery(text, query)).slice(0, max)
  const groups: Group[] = [
    { title: t('palette.this_conversation'), options: [...commands, ...transfers] },
    { title: t('palette.go_to'), options: [...numbered, ...matching([...can('go'), ...views], 13)] },
    { title: t('inbox.customers'), options: customers },
    { title: t('palette.messages'), options: found },
    {
      title: t('palette.general'),
      options: matching([...can('other'), ...can('list').filter(({ key }) => isSelectionCommand(key))], 8),
    },
  ]
  const isEmpty = status === 'done' && !isStale && hits.length + visitors.length + numbered.length === 0
  return (
    <Picker label={t('inbox.search')} icon={search} groups={groups} query={query} onQuery={setQuery}>
      {isEmpty && isShortNumber(searchText) && <p class="banner">{t('empty.short_number')}</p>}
      <SearchNotice status={status} onRetry={retry} />
      <KeyboardHints>
        <span>
          <kbd>?</kbd>
          {t('palette.key_shortcuts')}
        </span>
      </KeyboardHints>
    </Picker>
  )
}

/** Searches for the query a moment after the last keystroke. */
function useQuickSearch(query: string) {
  const { desk, lists } = useScreen()
  const [results, setResults] = useState({ ...NO_RESULTS, text: '' })
  const [attempt, setAttempt] = useState(0)
  useEffect(() => {
    let isCurrent = true
    const text = query.trim()
    if (!text) return setResults({ ...NO_RESULTS, text })
    const search = () =>
      quickSearch(desk.api, text, next => {
        if (!isCurrent) return
        lists.requestRows(next.hits.map(({ session }) => session))
        setResults({ ...next, text })
      })
    const timer = setTimeout(search, DEBOUNCE_MS)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [query, attempt])
  const retry = () => {
    setResults({ ...results, status: 'slow' })
    setAttempt(attempt + 1)
  }
  return { ...results, isStale: results.text !== query.trim(), retry }
}
