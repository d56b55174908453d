// The commands that an agent can run with a keyboard shortcut or from the command palette.
import { check, checks, clock, mail, moon, pen, robot, undo as undoIcon, warn } from '../ui/action-icons.ts'
import {
  bolt,
  eye,
  filter,
  globe,
  inbox,
  keys,
  layers,
  note,
  pass,
  person,
  search,
  shield,
  star,
  tag,
  theme,
} from '../ui/console-icons.ts'
import type { ConsoleKey } from '../ui/console-words.ts'
import { currentTheme, toggleTheme } from '../ui/theme.ts'
import { ASSIST_TASKS, type AssistTask, assistIcon } from './conversation/assist-tasks.ts'
import { marksOf } from './desk/tickets.ts'
import type { ViewId } from './desk/views.ts'
import { isSupervisor } from './permissions.ts'
import type { Advance, BulkDialog, Screen } from './screen.ts'

export interface Command {
  name: ConsoleKey
  icon: string
  /** The lowercase `event.key`. A sequence of two keys is written as `g m`. */
  key?: string
  /** The shortcut waits a moment, in case its letter is the start of a word. */
  isDelayed?: boolean
  /** What the command advances. A delayed shortcut is ignored if its key was pressed right after such an advance. */
  advances?: Advance
  group: 'conversation' | 'list' | 'bulk' | 'go' | 'other'
  /** Whether the command is available. Default: always. */
  can?(screen: Screen): boolean
  run(screen: Screen): void
}

const viewCommand = (name: ConsoleKey, icon: string, key: string, view: ViewId): Command => ({
  name,
  icon,
  key,
  group: 'go',
  run: screen => screen.openView(view),
})

const assistCommand = (task: AssistTask): Command => ({
  name: `assist.${task}`,
  icon: assistIcon(task),
  group: 'conversation',
  can: ({ composer }) => composer?.canAssist(task) ?? false,
  run: ({ composer }) => composer?.assist(task),
})

/** `label` is the short name for a button. */
const bulkCommand = (name: ConsoleKey, label: ConsoleKey, icon: string, key: string, dialog: BulkDialog) => ({
  name,
  label,
  icon,
  key,
  isDelayed: true,
  group: 'bulk' as const,
  can: (screen: Screen) => screen.hasSelection && !screen.bulk?.isBusy && screen.selection.state.all !== 'loading',
  run: (screen: Screen) => screen.open(dialog),
})

/** While conversations are checked, these keys act on them and not on the open conversation. */
export const BULK_COMMANDS = [
  bulkCommand('bulk.resolve', 'action.resolve', check, 'e', 'bulkResolve'),
  bulkCommand('bulk.assign', 'bulk.assign_short', pass, 't', 'bulkAssign'),
  bulkCommand('bulk.label', 'action.label', tag, 'l', 'bulkLabel'),
  bulkCommand('bulk.snooze', 'action.snooze', moon, 's', 'bulkSnooze'),
]

/** Null if the open session has never had a conversation. */
function activeMarks({ desk, state: { activeSession } }: Screen) {
  const view = activeSession ? desk.conversation(activeSession).state.view : null
  return view && (view.conversation !== null || view.last_agent !== null || marksOf(view).spam) ? marksOf(view) : null
}

/** These are also in the conversation's menu. */
export const TICKET_COMMANDS: readonly Command[] = [
  ...(['urgent', 'high', 'normal'] as const).map(
    (priority): Command => ({
      name: `ticket.set_${priority}`,
      icon: bolt,
      group: 'conversation',
      can: s => s.can('note') && (activeMarks(s)?.priority ?? priority) !== priority,
      run: s => s.mark({ priority }),
    }),
  ),
  {
    name: 'ticket.wait',
    icon: clock,
    group: 'conversation',
    can: s => s.can('snooze') && !activeMarks(s)?.waiting,
    run: s => s.waitForCustomer(),
  },
  {
    name: 'ticket.mark_unread',
    icon: mail,
    group: 'conversation',
    can: s => s.can('write'),
    run: s => s.mark({ unread: true }),
  },
  {
    name: 'ticket.mark_spam',
    icon: shield,
    group: 'conversation',
    can: s => s.can('resolve'),
    run: s => s.markAsSpam(),
  },
  {
    name: 'ticket.not_spam',
    icon: shield,
    group: 'conversation',
    can: s => s.can('note') && activeMarks(s)?.spam === true,
    run: s => s.clearSpam(),
  },
  {
    name: 'ticket.change_customer',
    icon: person,
    group: 'conversation',
    can: s => s.can('changeCustomer'),
    run: s => s.open('changeCustomer'),
  },
  { name: 'ticket.merge', icon: layers, group: 'conversation', can: s => s.can('merge'), run: s => s.open('merge') },
]

export const COMMANDS: readonly Command[] = [
  ...BULK_COMMANDS,
  {
    name: 'bulk.select',
    icon: check,
    key: 'x',
    group: 'list',
    can: ({ selection, lists, activeKey }) =>
      selection.isAvailable && lists.state.entries.some(({ session, row }) => session === activeKey && !row?.earlier),
    run: ({ selection, state }) => selection.toggle(state.activeSession ?? ''),
  },
  {
    name: 'bulk.all',
    icon: checks,
    key: 'ctrl a',
    group: 'list',
    can: ({ selection, lists, state }) => selection.isAvailable && !state.page && lists.state.entries.length > 0,
    run: ({ selection }) => void selection.selectAll(),
  },
  {
    name: 'offer.accept',
    icon: check,
    key: 'a',
    isDelayed: true,
    advances: 'queue',
    group: 'list',
    can: ({ desk }) => desk.state.offers.length > 0,
    run: screen => void screen.accept(),
  },
  {
    name: 'offer.decline',
    icon: clock,
    key: 'd',
    isDelayed: true,
    advances: 'queue',
    group: 'list',
    can: ({ desk }) => desk.state.offers.length > 0,
    run: screen => screen.decline(),
  },
  {
    name: 'composer.reply',
    icon: pen,
    key: 'r',
    group: 'conversation',
    can: s => s.can('reply'),
    run: s => s.write('reply'),
  },
  {
    name: 'composer.note',
    icon: note,
    key: 'n',
    group: 'conversation',
    can: s => s.can('note'),
    run: s => s.write('note'),
  },
  {
    name: 'action.resolve',
    icon: check,
    key: 'e',
    isDelayed: true,
    advances: 'conversation',
    group: 'conversation',
    can: s => s.can('resolve'),
    run: s => s.resolve(),
  },
  {
    name: 'action.snooze',
    icon: moon,
    key: 's',
    group: 'conversation',
    can: s => s.can('snooze'),
    run: s => s.open('snooze'),
  },
  {
    name: 'action.transfer',
    icon: pass,
    key: 't',
    group: 'conversation',
    can: s => s.can('transfer'),
    run: s => s.open('transfer'),
  },
  {
    name: 'action.label',
    icon: tag,
    key: 'l',
    group: 'conversation',
    can: s => s.can('note'),
    run: s => s.open('labels'),
  },
  { name: 'action.assign_to_me', icon: inbox, group: 'conversation', can: s => s.can('take'), run: s => void s.take() },
  { name: 'action.take_over', icon: eye, group: 'conversation', can: s => s.can('takeOver'), run: s => s.takeOver() },
  {
    name: 'action.start_conversation',
    icon: pen,
    group: 'conversation',
    can: s => s.can('start'),
    run: s => void s.startConversation(),
  },
  {
    name: 'action.reopen',
    icon: undoIcon,
    group: 'conversation',
    can: s => s.can('reopen'),
    run: s => void s.reopen(),
  },
  ...TICKET_COMMANDS,
  ...ASSIST_TASKS.map(assistCommand),
  {
    name: 'shortcuts.visitor_details',
    icon: person,
    key: 'i',
    group: 'conversation',
    can: ({ state }) => state.activeSession !== null,
    run: screen => screen.toggleVisitor(),
  },
  {
    name: 'action.undo',
    icon: undoIcon,
    key: 'z',
    isDelayed: true,
    group: 'list',
    can: ({ state }) => state.undo !== null,
    run: screen => screen.undo(),
  },
  {
    name: 'filter.title',
    icon: filter,
    key: 'f',
    group: 'list',
    can: s => !s.state.page,
    run: screen => screen.open('filter'),
  },
  viewCommand('inbox.mine', inbox, 'g m', 'mine'),
  viewCommand('inbox.waiting', clock, 'g w', 'waiting'),
  { ...viewCommand('inbox.risk', warn, 'g x', 'risk'), can: ({ desk }) => desk.state.hasSla },
  viewCommand('inbox.bot', robot, 'g b', 'bot'),
  viewCommand('inbox.mentions', note, 'g n', 'mentions'),
  viewCommand('inbox.snoozed', moon, 'g s', 'snoozed'),
  viewCommand('inbox.pending', clock, 'g p', 'pending'),
  viewCommand('inbox.all', layers, 'g a', 'all'),
  viewCommand('inbox.resolved', check, 'g e', 'resolved'),
  viewCommand('inbox.ratings', star, 'g r', 'ratings'),
  viewCommand('inbox.visitors', globe, 'g v', 'visitors'),
  { name: 'inbox.filtered-emails', icon: filter, key: 'g f', group: 'go', run: s => s.openPage('filtered-emails') },
  { name: 'inbox.customers', icon: person, key: 'g c', group: 'go', run: screen => screen.openPage('customers') },
  {
    name: 'inbox.team',
    icon: eye,
    key: 'g t',
    group: 'go',
    can: ({ desk }) => isSupervisor(desk.state.me.role),
    run: screen => screen.openPage('team'),
  },
  { name: 'inbox.search', icon: search, key: 'ctrl k', group: 'other', run: screen => screen.open('palette') },
  { name: 'shortcuts.show_all', icon: keys, key: '?', group: 'other', run: screen => screen.open('shortcuts') },
  { name: 'profile.title', icon: person, group: 'other', run: screen => screen.open('account') },
  { name: 'action.dark_mode', icon: theme, group: 'other', can: () => currentTheme() === 'light', run: toggleTheme },
  { name: 'action.light_mode', icon: theme, group: 'other', can: () => currentTheme() === 'dark', run: toggleTheme },
]
