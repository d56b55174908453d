import { useCallback, useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { check, moon, more, pen, save, undo } from '../../ui/action-icons.ts'
import { eye, inbox, pass, person, tag } from '../../ui/console-icons.ts'
import { type ConsoleKey, useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { back, desk as deskIcon } from '../../ui/icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { ChannelBadge } from '../channel/badge.tsx'
import { TICKET_COMMANDS } from '../commands.ts'
import { ConnectionBanner } from '../connection-banner.tsx'
import type { ConversationState } from '../desk/conversation.ts'
import { isTicket } from '../desk/ownership.ts'
import { UndoRow } from '../list/row.tsx'
import { MailboxNotice } from '../mailbox-notice.tsx'
import type { ConversationAction } from '../screen.ts'
import { ReviewTag, TicketNumber, TicketTag } from '../ticket-tags.tsx'
import { isPhone, useDesk, useScreen } from '../use-screen.ts'
import { AssignmentBanner } from './assignment-banner.tsx'
import {
  CannedDialog,
  Composer,
  EncryptionBanner,
  FollowSignIn,
  LinkedConversations,
  Log,
  MergedBanner,
  ResolvedLine,
  SideComposer,
  SlaTag,
  SourceDraft,
  TicketFacts,
  TypingTeammate,
  usePreload,
} from './lazy-parts.ts'
// The composer and the log load later, but their styles must come before the pane's.
import '../../ui/markdown.css'
import './composer.css'
import './email-composer.css'
import '../../ui/format/format-bar.css'
import '../../ui/message-log.css'
import './log.css'
import '../../ui/file-view.css'
import './conversation.css'
import { rowFromConversation } from '../desk/inbox-row.ts'
import type { MessageTarget } from './use-found-message.ts'
import { earlierHistories } from './use-histories.ts'
import { usePart } from './use-part.ts'
import { useLinks, useTicket } from './use-ticket.ts'

const ACTION_ERRORS: Record<string, ConsoleKey> = {
  reassigned: 'action.reassigned',
  at_capacity: 'action.at_capacity',
  unavailable: 'action.unavailable',
  failed: 'action.failed',
  no_bot: 'action.not_with_bot',
  too_late: 'action.too_late',
  not_stopped: 'action.not_stopped',
  new_message: 'action.new_message',
}

/** Shows one conversation: its header, its log and the composer. */
export function ConversationPane({ session, target = null }: { session: string; target?: MessageTarget }) {
  const t = useWords()
  const screen = useScreen()
  const conversation = screen.desk.conversation(session)
  const state = useStore(conversation)
  const { actionError, side, claimedSession, undo: undoable } = useStore(screen)
  // A phone hides the list with its undo row. An email that was just sent in this conversation has its own Undo.
  const showsUndo = undoable && isPhone() && (undoable.session !== session || undoable.emailAfter === undefined)
  const { me, site, hasSla } = useDesk()
  const isViewer = me.role === 'viewer'
  const device = useStore(screen.desk.encryption)
  const isLocked = device.keyring.size === 0 && state.isEncrypted === true
  // The site's rules decide whether a queued ticket opens with the reply field.
  const awaitsRules = !site && state.view?.state === 'waiting' && isTicket(state.view)
  // A customer may have reopened a conversation that was cached as ended, so its composer waits for the current state.
  const [isCached, setCached] = useState(state.view?.state === 'closed' || state.view?.state === 'snoozed')
  const awaitsState = isCached && claimedSession !== session
  const isKnown = (state.view !== null || conversation.isMine) && !awaitsRules && !awaitsState
  const row = state.view ? rowFromConversation(state.view, []) : screen.lists.row(session)
  const name = visitorName(row, session, t)
  const ticket = useTicket(row)
  const links = useLinks(conversation, ticket)
  const mergeTarget = state.view?.state === 'closed' && ticket?.merge_target
  const sources = [...(ticket?.merge_sources ?? []), ...earlierHistories(state.items).map(each => each.session)]
  const isEmail = row?.channel === 'email'
  const isResolvedEmail = isEmail && state.view?.state === 'closed' && state.view.head > 0 && !mergeTarget
  const hasBanner = !isResolvedEmail && !(isEmail && row.state === 'waiting')
  const subject = isEmail ? sanitizeName(row.marks?.subject ?? state.view?.link?.subject ?? ticket?.subject ?? '') : ''
  const [canned, setCanned] = useState<{ text: string | undefined } | null>(null)
  const openCanned = useCallback((text?: string) => setCanned({ text }), [])

  usePreload()
  // The side panel and the deadline may render later, so their parts are requested here.
  usePart(session, 'customer')
  usePart(session, 'ticket')
  usePart(session, 'presence')
  usePart(session, 'sla', hasSla)
  useLayoutEffect(() => void conversation.open().then(() => setCached(false)), [conversation])
  useEffect(() => {
    const load = () => void conversation.pane.reload('customer')
    // A change to a linked customer sends no event here, and the agent may have just made one in the shop or CRM.
    window.addEventListener('focus', load)
    return () => window.removeEventListener('focus', load)
  }, [conversation])
  useEffect(() => {
    const read = () => {
      if (!document.hidden) conversation.markRead()
    }
    read()
    document.addEventListener('visibilitychange', read)
    return () => document.removeEventListener('visibilitychange', read)
  }, [conversation, state.items])
  // Mentions are dismissed only when the agent leaves the conversation, so that the list does not change before that.
  useEffect(
    () => () => {
      for (const mention of screen.desk.state.mentions)
        if (mention.session === session) void screen.desk.dismiss(mention)
    },
    [session],
  )
  const isMarkedUnread = conversation.isMine && row?.marks?.unread
  useEffect(() => {
    // A conversation that is marked on another device stays marked until the agent opens it again.
    if (isMarkedUnread) screen.desk.mark(session, { unread: false }).catch(() => {})
  }, [session, conversation.isMine, state.view === null])
  usePollUnlessMine(conversation.isMine, () => conversation.refresh())
  const isHandledByOther = state.view?.state === 'bot' || (state.view?.state === 'open' && !conversation.isMine)
  useEffect(() => (isHandledByOther ? screen.desk.watch(session) : undefined), [session, isHandledByOther])

  return (
    <main class={`conversation ${isEmail ? 'is-ticket' : ''}`} aria-label={t('conversation.label', { name })}>
      <header>
        <div class="bar">
          <button
            type="button"
            class="icon-button phone-only"
            aria-label={t('back')}
            onClick={() => screen.select(null)}
          >
            <Icon path={back} flips />
          </button>
          <h2
            class={subject ? 'subject' : 'truncate'}
            dir="auto"
            title={subject || undefined}
            aria-level={isPhone() ? 1 : 2}
          >
            {subject || name}
          </h2>
          {!isEmail && (
            <>
              {row && <ChannelBadge channel={row.channel} account={state.view?.link?.account} />}
              <TicketNumber number={ticket?.number} class="wide-only" />
              <TicketTag marks={row?.marks} />
              <ReviewTag ticket={ticket} />
              <TeamTag session={session} />
              <SlaTag state={state} />
            </>
          )}
          <span class="spacer" />
          <ConversationActions state={state} hasOwnerButton={isEmail} hasReopenButton={isResolvedEmail} />
        </div>
        {isEmail && <TicketFacts state={state} ticket={ticket} />}
      </header>
      <div class="phone-only">
        <ConnectionBanner />
        {isPhone() && <MailboxNotice />}
      </div>
      {showsUndo && <UndoRow undo={undoable} />}
      {actionError && (
        <p class="banner warn" role="alert">
          {t(ACTION_ERRORS[actionError] ?? 'action.failed')}
        </p>
      )}
      <FollowSignIn conversation={conversation} isDialogOpen={canned !== null} />
      {mergeTarget ? <MergedBanner target={mergeTarget} /> : hasBanner && <AssignmentBanner state={state} />}
      {(ticket?.side || links.others.length > 0) && <LinkedConversations ticket={ticket} linked={links.others} />}
      {state.isEncrypted && <EncryptionBanner state={state} isLocked={isLocked} />}
      {state.isEncrypted === false && device.status !== 'none' && <p class="banner">{t('e2e.plain')}</p>}
      {state.isNotFound ? (
        <p class="empty">{t('empty.not_found')}</p>
      ) : (
        <Log
          until={<div class="log-frame" />}
          conversation={conversation}
          state={state}
          name={name}
          target={target}
          sides={links.sides}
          onCanned={openCanned}
        />
      )}
      {isResolvedEmail && <ResolvedLine state={state} />}
      {isEmail && <TypingTeammate session={session} />}
      {isViewer && <p class="banner read-only">{t('conversation.read_only')}</p>}
      {!side && !isViewer && sources.map(source => <SourceDraft key={source} source={source} target={session} />)}
      {side && <SideComposer key={JSON.stringify(side)} conversation={conversation} name={name} side={side} />}
      {!side && !isViewer && isKnown && !isLocked && !state.isNotFound && (
        <Composer conversation={conversation} state={state} name={name} onCanned={openCanned} />
      )}
      {canned && <CannedDialog text={canned.text} onClose={() => setCanned(null)} />}
    </main>
  )
}

function TeamTag({ session }: { session: string }) {
  const { lists } = useScreen()
  // Subscribe, so that the tag re-renders when the team has loaded.
  useStore(lists)
  const team = lists.teamOf(session)
  return team && <span class="tag truncate wide-only">{team}</span>
}

const POLL_MS = 3000

/** Polls a conversation that is not assigned to this agent, because the socket does not push its events. */
function usePollUnlessMine(isMine: boolean, poll: () => void) {
  useEffect(() => {
    if (isMine) return
    const timer = setInterval(() => {
      if (!document.hidden) poll()
    }, POLL_MS)
    return () => clearInterval(timer)
  }, [isMine])
}

interface ActionsProps {
  state: ConversationState
  /** A ticket has these buttons elsewhere. */
  hasOwnerButton: boolean
  hasReopenButton: boolean
}

function ConversationActions({ state, hasOwnerButton, hasReopenButton }: ActionsProps) {
  const t = useWords()
  const screen = useScreen()
  const can = (action: ConversationAction) => screen.can(action)
  const isMine = can('write')
  const saveTranscript = async () => (await import('./transcript.ts')).downloadTranscript(screen.desk, state.session, t)
  return (
    <>
      {can('transfer') && isMine && !hasOwnerButton && (
        <button
          type="button"
          class="icon-button wide-only"
          aria-label={t('action.transfer')}
          title={`${t('action.transfer')} (T)`}
          onClick={() => screen.open('transfer')}
        >
          <Icon path={pass} flips />
        </button>
      )}
      {can('snooze') && (
        <button
          type="button"
          class="icon-button wide-only"
          aria-label={t('action.snooze')}
          title={`${t('action.snooze')} (S)`}
          onClick={() => screen.open('snooze')}
        >
          <Icon path={moon} />
        </button>
      )}
      <MenuButton icon={more} label={t('action.more')}>
        {() => (
          <>
            {isPhone() && can('transfer') && (
              <MenuItem icon={pass} onPick={() => screen.open('transfer')}>
                {t(isMine ? 'action.transfer' : 'conversation_header.assign')}
              </MenuItem>
            )}
            {isPhone() && can('snooze') && (
              <MenuItem icon={moon} onPick={() => screen.open('snooze')}>
                {t('action.snooze')}
              </MenuItem>
            )}
            {can('note') && (
              <MenuItem icon={tag} onPick={() => screen.open('labels')}>
                {t('action.label')}
              </MenuItem>
            )}
            {TICKET_COMMANDS.filter(command => command.can?.(screen)).map(({ name, icon, run }) => (
              <MenuItem key={name} icon={icon} onPick={() => run(screen)}>
                {t(name)}
              </MenuItem>
            ))}
            <MenuItem icon={person} onPick={() => screen.toggleVisitor()}>
              {t('shortcuts.visitor_details')}
            </MenuItem>
            {can('takeOver') && (
              <MenuItem icon={eye} onPick={() => screen.takeOver()}>
                {t('action.take_over')}
              </MenuItem>
            )}
            <MenuItem icon={save} onPick={() => void saveTranscript()}>
              {t('action.transcript')}
            </MenuItem>
          </>
        )}
      </MenuButton>
      {can('transfer') && !isMine && !hasOwnerButton && (
        <button type="button" class="btn wide-only" title="T" onClick={() => screen.open('transfer')}>
          <Icon path={pass} size={16} flips />
          {t('conversation_header.assign')}
        </button>
      )}
      {can('take') && (
        // On a phone, the owner menu replaces this button.
        <button
          type="button"
          class={`btn ${hasOwnerButton && can('transfer') ? 'wide-only' : ''}`}
          onClick={() => void screen.take()}
        >
          <Icon path={inbox} size={16} />
          <span class="button-label">{t('action.assign_to_me')}</span>
        </button>
      )}
      {can('resolve') && (
        <button type="button" class="btn" title="E" onClick={() => screen.resolve(true)}>
          <Icon path={check} size={16} />
          <span class="button-label">{t('action.resolve')}</span>
        </button>
      )}
      {can('start') && !hasReopenButton && (
        <button type="button" class="btn" onClick={() => void screen.startConversation()}>
          <Icon path={pen} size={16} />
          <span class="button-label">{t('action.start_conversation')}</span>
        </button>
      )}
      {can('reopen') && !can('start') && (
        <button type="button" class="btn" onClick={() => void screen.reopen()}>
          <Icon path={undo} size={16} />
          <span class="button-label">{t('action.reopen')}</span>
        </button>
      )}
    </>
  )
}

/** The placeholder that is shown while no conversation is open. */
export function NoConversation() {
  const t = useWords()
  usePreload()
  return (
    <main class="conversation no-conversation">
      <div class="empty">
        <Icon path={deskIcon} />
        <h2>{t('empty.no_selection')}</h2>
        <p>{t('empty.no_selection_hint', { down: 'J', up: 'K' })}</p>
      </div>
    </main>
  )
}
