import { useCallback, useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import { useWords } from '../../ui/console-words.ts'
import { useStore } from '../../ui/store.ts'
import { entryKey, seqOf } from '../desk/lists.ts'
import { isTicket } from '../desk/ownership.ts'
import { filtersOf, isSearch } from '../desk/views.ts'
import { isPhone, useNow, useScreen } from '../use-screen.ts'
import { EmptyState } from './empty.tsx'
import { GroupTitle } from './group-title.tsx'
import { type DisplayedEntry, display, NOTHING_DISPLAYED } from './keep-order.ts'
import { daysOf, rowsOf } from './layout.ts'
import { Row, RowSkeleton, UndoRow } from './row.tsx'
import { useHover } from './use-hover.ts'
import { useOnline } from './use-online.ts'
import { useVirtualList } from './use-virtual-list.ts'

const TICK_MS = 5000
/** The undo row is at most this many rows from the conversation that opens next. */
const UNDO_DISTANCE_MAX = 3

/** Heights as multiples of a chat's row. */
const EMAIL_ROW_HEIGHT = 1.3
const TITLE_HEIGHT = 0.55
/** As a multiple of a row with details. */
const DAY_HEIGHT = 0.42

/** A virtual list, which renders only the visible rows. */
export function Rows({ title }: { title: string }) {
  const t = useWords()
  const screen = useScreen()
  const lists = useStore(screen.lists)
  const { undo: undoable } = useStore(screen)
  const { activeKey } = screen
  const undo = undoable?.view === lists.view ? undoable : null
  const { sessions: checked } = useStore(screen.selection)
  const filters = filtersOf(lists.view, lists.saved)
  const isRating = filters?.rating_min !== undefined
  const hasDetails = filters !== null && !isRating && lists.view !== 'bot'
  const now = useNow(TICK_MS) + screen.desk.api.skewMs
  const { isHovered, ...pointer } = useHover()
  const before = useRef(NOTHING_DISPLAYED)
  const displayed = useMemo(
    () => display(before.current, lists, isHovered),
    [isHovered, lists.entries, lists.isSettled],
  )
  const { entries, isFrozen } = displayed
  useEffect(() => {
    before.current = displayed
  }, [displayed])
  const onPress = useCallback(
    (entry: DisplayedEntry, isCheckable: boolean, event: MouseEvent) => {
      const { selection } = screen
      const isOnCheckbox = (event.target as Element).closest('.check') !== null
      const isTouchSelecting = isPhone() && screen.hasSelection
      if (isCheckable && event.shiftKey)
        selection.extendTo(entry.session, selection.anchor ?? screen.activeKey, before.current.entries)
      else if (isCheckable && (isOnCheckbox || isTouchSelecting || event.ctrlKey || event.metaKey))
        selection.toggle(entry.session)
      // On a phone the keyboard would cover the conversation.
      else if (isPhone()) screen.select(entry.session, seqOf(entry))
      else screen.selectAndFocus(entry.session, seqOf(entry))
    },
    [screen],
  )
  // A resolved conversation leaves the list immediately, without waiting for the server.
  const open = undo ? entries.filter(entry => entryKey(entry) !== undo.session) : entries
  // The undo row is placed once, near the row that the list scrolls to, because a reply can move its own row far away.
  const undoAt = useMemo(() => {
    if (!undo) return 0
    const own = before.current.entries.findIndex(entry => entryKey(entry) === undo.session)
    const next = open.findIndex(entry => entryKey(entry) === activeKey)
    return Math.max(0, next >= 0 && Math.abs(own - next) > UNDO_DISTANCE_MAX ? next : own)
  }, [undo])
  const resolved = lists.resolved.filter(
    entry => entryKey(entry) !== undo?.session && !open.some(({ session }) => session === entryKey(entry)),
  )
  const total = Math.max(open.length, lists.total - (entries.length - open.length))
  const undoneRow = undo ? screen.lists.row(undo.session) : undefined
  const firstTicket = open.findIndex(({ row }) => isTicket(row))
  // Titles that appear under the pointer would move the rows.
  const hasGroups = useRef(false)
  if (!isFrozen) hasGroups.current = lists.view === 'mine' && (firstTicket >= 0 || isTicket(undoneRow))
  const hasDays = hasDetails && filters.state === 'closed' && !isSearch(filters)
  const days = useMemo(() => (hasDays ? daysOf(open) : []), [hasDays, entries, undo])
  const rows = rowsOf({
    days,
    entries: open,
    total,
    resolved,
    undo: undo && { at: Math.min(undoAt, open.length), isTicket: isTicket(undoneRow) },
    ticketsFrom: !hasGroups.current ? -1 : firstTicket >= 0 ? firstTicket : open.length,
  })
  const heightOf = (at: number) => {
    if (hasDays) return rows.titles.has(at) ? DAY_HEIGHT : 1
    const row = rows.at(at)
    if (row.kind === 'title' && row.group !== 'resolved') return TITLE_HEIGHT
    const shown = row.kind === 'entry' ? row.entry.row : row.kind === 'undo' ? undoneRow : undefined
    return shown?.channel === 'email' ? EMAIL_ROW_HEIGHT : 1
  }

  const activeIndex = rows.find(activeKey)
  const { list, probe, topOf, first, end, onScroll } = useVirtualList(
    rows.count,
    activeIndex,
    lists.view === 'mine' || hasDays ? heightOf : null,
  )
  useLayoutEffect(() => void list.current?.querySelector('.undo')?.scrollIntoView({ block: 'nearest' }), [undo])
  const slotStyle = (at: number) => ({ top: `${topOf(at)}px`, height: `${topOf(at + 1) - topOf(at)}px` })
  const rendered = Array.from({ length: Math.max(0, end - first) }, (_, at) => ({
    row: rows.at(first + at),
    at: first + at,
  }))
  const { keptCount } = screen.place
  useEffect(
    () => screen.lists.setVisibleRange(rows.indexOf(first), end, keptCount),
    [first, end, keptCount, lists.entries],
  )
  // The open conversation's row is always rendered, so that screen readers can find the selected option.
  if (activeIndex >= 0 && activeIndex < first) rendered.unshift({ row: rows.at(activeIndex), at: activeIndex })
  if (activeIndex >= end) rendered.push({ row: rows.at(activeIndex), at: activeIndex })
  const online = useOnline(
    rendered.flatMap(({ row }) => (row.kind === 'entry' && !row.entry.online ? [row.entry.session] : [])),
  )

  const { tickets } = screen.desk
  useStore(tickets)
  useEffect(() => {
    const shown = rendered.flatMap(({ row }) => (row.kind === 'entry' && !row.entry.online && row.entry.row) || [])
    tickets.setVisible(
      'list',
      shown.filter(row => !row.earlier),
    )
  })
  useEffect(() => tickets.markOpened(), [lists.order, lists.isLoaded])
  useEffect(() => () => tickets.setVisible('list', []), [])

  const isEmpty = lists.entries.length === 0 && !undo
  return (
    <>
      {isEmpty && lists.isLoaded && !lists.isPartial && !lists.hasFailed && <EmptyState />}
      {isEmpty && !lists.isLoaded && !lists.hasFailed && <Loading label={title} />}
      {lists.hasFailed && lists.entries.length === 0 && (
        <p class="banner" role="status">
          {t('empty.load_failed')}
        </p>
      )}
      <div
        ref={list}
        class={`rows ${hasDetails ? 'has-details' : ''} ${checked.size ? 'is-checking' : ''}`}
        onScroll={() => {
          tickets.markBrowsing()
          onScroll()
        }}
      >
        <div class="row-measure" aria-hidden="true" ref={probe}>
          <RowSkeleton />
        </div>
        {rows.count > 0 && (
          <div class="all-rows" style={{ height: `${topOf(rows.count)}px` }} {...pointer}>
            <div
              class="options"
              role="listbox"
              aria-label={title}
              aria-activedescendant={activeIndex >= 0 ? `row-${activeKey}` : undefined}
              tabIndex={0}
            >
              {rendered.map(({ row, at }) => (
                <div
                  // Keying by index means that no element moves. Chromium can fail to repaint a moved element's new
                  // class.
                  key={at}
                  class="row-slot"
                  role="presentation"
                  style={slotStyle(at)}
                >
                  {row.kind === 'entry' && (
                    <Row
                      entry={row.entry}
                      ticket={tickets.get(entryKey(row.entry))}
                      mergedInto={tickets.get(tickets.get(row.entry.session)?.merge_target ?? '')?.number}
                      replying={lists.replying[entryKey(row.entry)]}
                      isActive={entryKey(row.entry) === activeKey}
                      isResolved={row.isResolved}
                      isOnline={Boolean(row.entry.online) || online.has(row.entry.session)}
                      isRating={isRating}
                      hasDetails={hasDetails}
                      hasSubjectLine={(hasDetails || lists.view === 'mine') && row.entry.row?.channel === 'email'}
                      isCheckable={
                        screen.selection.isAvailable &&
                        !row.isResolved &&
                        !row.entry.isRemoved &&
                        !row.entry.row?.earlier
                      }
                      isChecked={checked.size > 0 ? checked.has(entryKey(row.entry)) : undefined}
                      onPress={onPress}
                      at={at + 1}
                      count={rows.count}
                      now={now}
                    />
                  )}
                  {row.kind === 'skeleton' && <RowSkeleton />}
                  {row.kind === 'title' && <GroupTitle group={row.group} now={now} />}
                </div>
              ))}
            </div>
            {undo && (
              <div class="row-slot" style={slotStyle(rows.undoIndex)}>
                <UndoRow undo={undo} />
              </div>
            )}
          </div>
        )}
      </div>
    </>
  )
}

/** Shows placeholder rows, but only if loading takes longer than a moment. */
function Loading({ label }: { label: string }) {
  return (
    <div class="loading" role="status" aria-label={label}>
      {Array.from({ length: 6 }, (_, at) => (
        <RowSkeleton key={at} />
      ))}
    </div>
  )
}
