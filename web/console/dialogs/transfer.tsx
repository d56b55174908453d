import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { pass } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import type { Option } from '../../ui/picker.tsx'
import { useStore } from '../../ui/store.ts'
import type { Recipient } from '../desk/desk.ts'
import { isTicket } from '../desk/ownership.ts'
import { useScreen } from '../use-screen.ts'
import { Picker } from './picker.tsx'
import { TransferNote } from './transfer-note.tsx'
import { useRecipients } from './use-recipients.tsx'

/** Transfers a conversation to a team, a teammate or the queue, with an optional note. */
export function Transfer() {
  const screen = useScreen()
  const { activeSession, assigningSession } = useStore(screen)
  const session = assigningSession ?? activeSession
  // The key discards the note if another conversation opens behind the dialog, unless the visitor has signed in.
  const key = useRef(session)
  if (!key.current || screen.desk.conversation(key.current).state.view?.merged_into !== session) key.current = session
  return session ? <TransferPicker key={key.current} session={session} /> : null
}

function TransferPicker({ session }: { session: string }) {
  const t = useWords()
  const screen = useScreen()
  const conversation = screen.desk.conversation(session)
  const { view, isEncrypted } = useStore(conversation)
  const [note, setNote] = useState('')
  return (
    <RecipientPicker
      label={t(conversation.isMine ? 'transfer.title' : 'transfer.assign_title')}
      isTicket={isTicket(view)}
      owner={view?.agent}
      includesMe={!conversation.isMine}
      includesTeams={view?.state === 'open' || view?.state === 'bot' || view?.state === 'waiting'}
      isQueued={view?.state === 'waiting'}
      onPick={to => screen.transfer({ ...to, ...(note.trim() && { note: note.trim() }) })}
    >
      <TransferNote session={session} note={note} canSummarize={isEncrypted === false} onChange={setNote} />
    </RecipientPicker>
  )
}

interface RecipientPickerProps {
  label: string
  isTicket: boolean
  /** The agent who has the conversation. */
  owner?: string | null | undefined
  includesMe: boolean
  /** Also offers the teams and the queue. */
  includesTeams: boolean
  /** Omits the queue, because the conversation is already there. */
  isQueued?: boolean
  onPick(to: Recipient): void
  children?: ComponentChildren
}

export function RecipientPicker({
  label,
  isTicket,
  owner,
  includesMe,
  includesTeams,
  isQueued,
  onPick,
  children,
}: RecipientPickerProps) {
  const t = useWords()
  const [query, setQuery] = useState('')
  const { self, teammates, teams, queue } = useRecipients(isTicket, owner, onPick)
  const matching = (options: readonly Option[]) => options.filter(({ text }) => matchesQuery(text, query))
  return (
    <Picker
      isNarrow
      label={label}
      icon={pass}
      query={query}
      onQuery={setQuery}
      groups={[
        { title: t('transfer.teams'), options: includesTeams ? matching(teams) : [] },
        { title: t('transfer.teammates'), options: matching(includesMe ? [self, ...teammates] : teammates) },
        { options: includesTeams && !isQueued ? matching([queue]) : [] },
      ]}
    >
      {children}
    </Picker>
  )
}
