import { check, down, mail } from '../../ui/action-icons.ts'
import { flag, person } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { personName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { useAccountName } from '../channel/account-name.tsx'
import { SlaTag } from '../conversation/sla-tag.tsx'
import type { ConversationState } from '../desk/conversation.ts'
import { marksOf, type Ticket } from '../desk/tickets.ts'
import { ReviewTag, TicketNumber } from '../ticket-tags.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import { useLeftOutCustomer } from './left-out-customer.ts'
import { Owner } from './owner-menu.tsx'
import './ticket-facts.css'
import { useCardWords } from './words.ts'

const PRIORITIES = ['urgent', 'high', 'normal'] as const

/** The line below a ticket's subject: its number, owner, priority, deadline, mailbox and team. */
export function TicketFacts({ state, ticket }: { state: ConversationState; ticket: Ticket | undefined }) {
  const t = useCardWords()
  const screen = useScreen()
  const { lists } = screen
  useStore(lists)
  const { view, session } = state
  const mailbox = useAccountName(view?.link?.account ?? '')
  useLeftOutCustomer(state, ticket?.side === true)
  if (!view) return null
  const marks = marksOf(view)
  return (
    <div class="ticket-facts">
      <TicketNumber number={ticket?.number} />
      <Owner view={view} />
      <Priority priority={marks.priority} />
      <SlaTag state={state} showsDeadline />
      {marks.spam && <span class="tag">{t('ticket.spam')}</span>}
      <ReviewTag ticket={ticket} />
      <span class="ticket-fact ticket-mailbox wide-only">
        <Icon path={mail} size={14} />
        <bdi class="truncate">{[mailbox, lists.teamOf(session)].filter(Boolean).join(' · ')}</bdi>
      </span>
      <button
        type="button"
        class="icon-button small ticket-customer"
        aria-label={t('shortcuts.visitor_details')}
        onClick={() => screen.toggleVisitor()}
      >
        <Icon path={person} size={16} />
      </button>
    </div>
  )
}

function Priority({ priority }: { priority: Ticket['priority'] }) {
  const t = useCardWords()
  const screen = useScreen()
  const nameOf = (each: Ticket['priority']) => t(each === 'normal' ? 'email_card.normal' : `ticket.${each}`)
  const content = (
    <>
      <Icon path={flag} size={14} />
      <span class="sr-only">{t('ticket.priority')} </span>
      {nameOf(priority)}
    </>
  )
  if (!screen.can('note')) return <span class="ticket-fact">{content}</span>
  return (
    <MenuRoot
      label={t('ticket.priority')}
      buttonClass={`ticket-fact is-${priority}`}
      button={
        <>
          {content}
          <Icon path={down} size={14} />
        </>
      }
    >
      {() =>
        PRIORITIES.map(each => (
          <MenuItem
            key={each}
            icon={each === priority ? check : ''}
            onPick={() => each !== priority && screen.mark({ priority: each })}
          >
            {nameOf(each)}
          </MenuItem>
        ))
      }
    </MenuRoot>
  )
}

/** Shows above the composer that a teammate is writing a reply. */
export function TypingTeammate({ session }: { session: string }) {
  const t = useCardWords()
  const { people } = useDesk()
  const agent = useStore(useScreen().lists).replying[session]
  return (
    <p class="typing-teammate" role="status">
      {agent && <AgentAvatar agent={agent} size={20} />}
      {agent && <span class="truncate">{t('inbox.replying', { name: personName(people, agent) })}</span>}
    </p>
  )
}
