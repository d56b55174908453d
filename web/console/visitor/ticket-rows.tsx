import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { customerAddresses } from '../email-cards/customer-addresses.ts'
import { useEmails } from '../email-cards/emails.ts'
import { useScreen } from '../use-screen.ts'
import { LabelTags } from './label-tags.tsx'
import { useVisitorWords } from './words.ts'

/** The first rows of "This ticket": its team, the people in it besides the customer, and its labels. */
export function TicketRows({ state }: { state: ConversationState }) {
  const t = useVisitorWords()
  const screen = useScreen()
  useStore(screen.lists)
  const team = screen.lists.teamOf(state.session)
  const page = useEmails(state)
  const thread = page?.thread
  const participants = thread
    ? [...new Set([...thread.participants, ...thread.cc])].filter(each => !customerAddresses(thread).includes(each))
    : []
  const named = page?.emails.flatMap(({ from, to, cc }) => [from, ...to, ...cc]).filter(each => each?.name) ?? []
  const labels = state.view?.labels ?? []
  return (
    <>
      {team && (
        <div>
          <dt>{t('contact.team')}</dt>
          <dd dir="auto">{team}</dd>
        </div>
      )}
      {participants.length > 0 && (
        <div>
          <dt>{t('contact.participants')}</dt>
          <dd>
            <ul class="participants">
              {participants.map(address => (
                <Participant
                  key={address}
                  address={address}
                  name={named.find(each => each?.address === address)?.name}
                />
              ))}
            </ul>
          </dd>
        </div>
      )}
      <div>
        <dt>{t('filter.labels')}</dt>
        <dd class="tags">{labels.length > 0 || screen.can('note') ? <LabelTags labels={labels} /> : '–'}</dd>
      </div>
    </>
  )
}

/** The address is always shown, because a sender can choose any name. */
function Participant({ address, name }: { address: string; name: string | null | undefined }) {
  return (
    <li>
      {name && <bdi class="truncate">{sanitizeName(name)}</bdi>}
      <bdi class={name ? 'muted' : ''}>{sanitizeName(address)}</bdi>
    </li>
  )
}
