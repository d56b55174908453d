import { useState } from 'preact/hooks'
import { check } from '../../ui/action-icons.ts'
import { CHANNELS } from '../../ui/channels.ts'
import { filter as filterIcon } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { KeyboardHints } from '../../ui/keyboard-hints.tsx'
import type { Group, Option } from '../../ui/picker.tsx'
import { siteZone, startOfDay } from '../../ui/site-days.ts'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { type Filters, filtersOf } from '../desk/views.ts'
import { channelName, ratingRange, stateName, withoutFilters } from '../list/chips.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { Picker } from './picker.tsx'
import { useDialogWords } from './words.ts'

const STATES = ['open', 'waiting', 'bot', 'snoozed', 'closed']
const RATINGS = [
  [1, 5],
  [4, 5],
  [3, 3],
  [1, 2],
] as const
const DAYS = [
  [0, 'filter.today'],
  [7, 'filter.week'],
  [30, 'filter.month'],
] as const
/** The limit for each group. The agent finds further options by typing. */
const OPTIONS_MAX = 8

/** Filters the current list. The dialog stays open, so that the agent can choose several filters. */
export function Filter() {
  const t = useDialogWords()
  const screen = useScreen()
  const { view, saved } = useStore(screen.lists)
  const { people, site, me } = useDesk()
  const [query, setQuery] = useState('')
  const own: Filters = view === 'mine' ? { state: 'open', agent: me.agent } : {}
  const filters = filtersOf(view, saved) ?? own
  const zone = siteZone(site?.rules?.hours)

  /** Builds an option that replaces the filters in `names`, or clears them if it is already selected. */
  const option = (
    text: string,
    part: Filters,
    names: readonly (keyof Filters)[],
    more: Partial<Option> = {},
  ): Option => {
    const isOn = names.every(name => filters[name] === part[name])
    return {
      key: `filter ${Object.entries(part).join(' ')}`,
      text,
      ...more,
      ...(isOn && { icon: check, avatar: undefined }),
      hint: isOn ? t('filter.selected') : undefined,
      staysOpen: true,
      pick: () => {
        screen.applyFilters(
          isOn ? withoutFilters(filters, names) : { ...withoutFilters(filters, names), ...part },
          true,
        )
        setQuery('')
      },
    }
  }
  const group = (title: Parameters<typeof t>[0], options: readonly Option[]): Group => ({
    title: t(title),
    options: options
      .filter(({ text }) => matchesQuery(text, query) || matchesQuery(t(title), query))
      .slice(0, OPTIONS_MAX),
  })
  const groups = [
    group(
      'filter.state',
      // Queued conversations have no agent, so choosing them also clears the agent filter.
      STATES.map(state => option(stateName(state, t), { state }, state === 'waiting' ? ['state', 'agent'] : ['state'])),
    ),
    group(
      'inbox.ratings',
      RATINGS.map(([low, high]) =>
        option(ratingRange(low, high, t), { rating_min: low, rating_max: high }, ['rating_min', 'rating_max']),
      ),
    ),
    group(
      'filter.last_activity',
      DAYS.map(([days, word]) => option(t(word), { from: startOfDay(Date.now(), days, zone) }, ['from'])),
    ),
    group(
      'transfer.teammates',
      people.map(({ agent, name }) =>
        option(sanitizeName(name), { agent }, ['agent'], {
          avatar: <AgentAvatar agent={agent} size={20} />,
        }),
      ),
    ),
    group(
      'transfer.teams',
      (site?.teams ?? []).map(({ team, name }) => option(sanitizeName(name), { team }, ['team'])),
    ),
    group(
      'filter.labels',
      screen.lists.labels.map(label => option(sanitizeName(label), { label }, ['label'])),
    ),
    group(
      'visitor.channel',
      CHANNELS.map(channel => option(channelName(channel, t), { channel }, ['channel'])),
    ),
  ]
  return (
    <Picker isNarrow label={t('filter.title')} icon={filterIcon} groups={groups} query={query} onQuery={setQuery}>
      <KeyboardHints />
    </Picker>
  )
}
