import { useEffect, useState } from 'preact/hooks'
import type { SeatView } from '../../api/types.ts'
import { clock } from '../../ui/action-icons.ts'
import { pass, users } from '../../ui/console-icons.ts'
import { type ConsoleTranslator, useWords } from '../../ui/console-words.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { personName } from '../../ui/names.ts'
import type { Option } from '../../ui/picker.tsx'
import { useStore } from '../../ui/store.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import { Picker } from './picker.tsx'
import { TransferNote } from './transfer-note.tsx'

/** To a team, to a colleague who is there and has room, or back to the queue; perhaps with a note. */
export function Transfer() {
  const { chosen } = useStore(useScreen())
  // The key discards the note if another conversation opens behind the dialog.
  return chosen ? <TransferPicker key={chosen} session={chosen} /> : null
}

function TransferPicker({ session }: { session: string }) {
  const say = useWords()
  const screen = useScreen()
  const { site, people, me } = useDesk()
  const [query, setQuery] = useState('')
  const [note, setNote] = useState('')
  // Who has just come, or has no room any more.
  useEffect(() => void screen.desk.refresh(), [])
  const give = (to: { agent?: string; team?: string }) =>
    screen.transfer({ ...to, ...(note.trim() && { note: note.trim() }) })

  const teams: Option[] = (site?.teams ?? []).map(({ team, name }) => ({
    key: `team ${team}`,
    text: name,
    icon: users,
    pick: () => give({ team }),
  }))
  const seats = (site?.seats ?? []).filter(({ agent }) => agent !== me.agent)
  const colleagues: Option[] = seats
    .map(seat => ({ seat, isFree: isFree(seat) }))
    .sort((a, b) => Number(b.isFree) - Number(a.isFree))
    .map(({ seat, isFree }) => ({
      key: `agent ${seat.agent}`,
      text: personName(people, seat.agent),
      face: <AgentAvatar agent={seat.agent} size={20} />,
      hint: describeCapacity(seat, say),
      isDisabled: !isFree,
      pick: () => give({ agent: seat.agent }),
    }))
  const queue: Option = { key: 'queue', text: say('give.queue'), icon: clock, pick: () => give({}) }
  const narrow = (options: readonly Option[]) => options.filter(({ text }) => matchesQuery(text, query))
  return (
    <Picker
      isNarrow
      label={say('give.to')}
      icon={pass}
      query={query}
      onQuery={setQuery}
      groups={[
        { title: say('give.teams'), options: narrow(teams) },
        { title: say('give.people'), options: narrow(colleagues) },
        { options: narrow([queue]) },
      ]}
    >
      <TransferNote session={session} note={note} onChange={setNote} />
    </Picker>
  )
}

const isFree = ({ state, open, capacity }: SeatView) => state !== 'offline' && state !== 'away' && open < capacity

function describeCapacity({ state, open, capacity }: SeatView, say: ConsoleTranslator): string {
  if (state === 'offline' || state === 'away') return say('give.away')
  return open >= capacity ? say('give.full') : say('give.room', { n: open, all: capacity })
}
