import { useState } from 'preact/hooks'
import { ApiError } from '../../protocol/api.ts'
import { bubble, mail } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { mergeCustomers } from '../customers/customer.ts'
import { stateName } from '../list/chips.ts'
import { useHasDraft } from '../list/use-has-draft.ts'
import { useLoaded } from '../use-loaded.ts'
import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { InputError } from '../visitor/use-action.ts'
import { useVisitorWords } from '../visitor/words.ts'
import { Choices } from './choices.tsx'
import { directionOf, effectOf, haveSameCustomer, numberIn, onlyLinks, targetProblem } from './merge-targets.ts'
import {
  fetchSummaries,
  hasInTitle,
  numberOf,
  type Summary,
  searchSummaries,
  titleOf,
  useSummaries,
} from './summaries.ts'

const TYPING_PAUSE_MS = 200

/** Merges the open conversation with another one, and then shows the one that stays. */
export function MergeConversations() {
  const t = useVisitorWords()
  const screen = useScreen()
  const { desk } = screen
  const [conversation] = useState(() => desk.conversation(screen.state.activeSession ?? ''))
  const { session } = conversation
  const [seen] = useState(conversation.head)
  const { customer } = useStore(conversation)
  const [query, setQuery] = useState('')
  const [picked, pick] = useState<string>()
  const [swapped, setSwapped] = useState<string>()
  const [samePerson, setSamePerson] = useState<string>()
  const number = numberIn(query)
  const related = [
    ...(customer?.others.map(other => other.session) ?? []),
    ...(desk.tickets.get(session)?.linked ?? []),
  ]
  const known = useSummaries([...new Set([session, ...related])])
  const numbered = useLoaded(number ?? null, () => fetchSummaries(desk.api, `number=${number}`), TYPING_PAUSE_MS)
  const words = query.trim()
  const searched = useLoaded(words && !number ? words : null, () => searchSummaries(desk.api, words), TYPING_PAUSE_MS)
  const current = known?.find(({ ticket }) => ticket.session === session)
  const matching = known?.filter(each => hasInTitle(each, words))
  const others = [...(numbered ?? []), ...(matching ?? []), ...(searched ?? [])].filter(
    (each, at, all) =>
      !targetProblem(each, session) && all.findIndex(({ line }) => line.session === each.line.session) === at,
  )
  const other = others.find(({ ticket }) => ticket.session === (picked ?? numbered?.[0]?.ticket.session))
  const isSwapped = swapped === other?.ticket.session
  const direction = current && other && directionOf(current, other, desk.state.me, isSwapped)
  const { source, target } = direction ?? {}
  const hasDraft = useHasDraft(source?.ticket.session ?? session)
  const isLink = source && target && onlyLinks(source, target)
  const hasTwoCustomers = source && target && !haveSameCustomer(source, target)
  // The choice applies only to the conversation for which it was made.
  const mergesCustomers = hasTwoCustomers && samePerson === other?.ticket.session
  const numbers = { source: numberOf(source, t), target: numberOf(target, t) }

  const merge = async () => {
    if (!source || !target) throw new InputError('merge_tickets.required')
    const from = source.ticket.session
    const into = target.ticket.session
    await conversation.whenSent()
    // This comes first, because it can be repeated if the second request fails.
    if (mergesCustomers) await mergeCustomers(desk.api, source.ticket.customer ?? from, target.ticket.customer ?? into)
    const { merged } = await desk.api
      .write<{ merged: boolean }>('POST', `conversations/${from}/ticket/merge`, {
        into,
        ...(from === session && { seen }),
      })
      .catch(error => {
        throw error instanceof ApiError && error.status === 409 ? new InputError('merge_tickets.changed') : error
      })
    desk.tickets.invalidate(from, into)
    await conversation.refresh()
    if (merged) screen.select(into)
    else if (!isLink) throw new InputError('merge_tickets.only_linked')
  }
  const status = () => {
    const results = number ? numbered : words ? searched : known
    const problem = numbered?.[0] && targetProblem(numbered[0], session)
    if ((results === null && others.length === 0) || known === null) return t('empty.load_failed')
    if (problem) return t(`merge_tickets.${problem}`)
    return results !== undefined && others.length === 0 && t(number ? 'merge_tickets.not_found' : 'merge_tickets.none')
  }
  const describe = (each: Summary) => {
    const sender = sanitizeName(each.line.email ?? each.line.name ?? '')
    const relation =
      current && haveSameCustomer(current, each)
        ? t('merge_tickets.same_customer')
        : current?.ticket.linked?.includes(each.ticket.session) && t('merge_tickets.linked')
    return [numberOf(each, t), stateName(each.line.state, t), sender, relation].filter(Boolean).join(' · ')
  }
  return (
    <FormDialog
      title={target && !isLink ? t('merge_tickets.title', numbers) : t('ticket.merge')}
      action={target ? t(isLink ? 'merge_tickets.link' : 'merge_tickets.submit', numbers) : t('merge_tickets.merge')}
      onSubmit={merge}
      onClose={() => screen.open(null)}
    >
      <Choices
        label={t('merge_tickets.search')}
        query={query}
        onQuery={text => {
          setQuery(text)
          pick(undefined)
        }}
        choices={others.map(each => ({
          key: each.ticket.session,
          icon: <Icon path={each.line.channel === 'email' ? mail : bubble} size={16} />,
          title: titleOf(each),
          detail: describe(each),
        }))}
        chosen={other?.ticket.session}
        onChoose={pick}
        status={status()}
      />
      {source && target && !isLink && (
        <div class="merge-direction">
          <dl>
            <Outcome label={t('merge_tickets.stays')} summary={target} />
            <Outcome label={t('merge_tickets.closes')} summary={source} />
          </dl>
          {direction?.canSwap && (
            <button
              type="button"
              class="btn small"
              onClick={() => setSwapped(isSwapped ? undefined : other?.ticket.session)}
            >
              {t('merge_tickets.swap')}
            </button>
          )}
        </div>
      )}
      {hasTwoCustomers && (
        <p class="banner warn" role="alert">
          {t(isLink ? 'merge_tickets.link_other_customer' : 'merge_tickets.other_customer', numbers)}
        </p>
      )}
      {hasTwoCustomers && (
        <div>
          <label>
            <input
              type="checkbox"
              checked={mergesCustomers}
              onChange={event => setSamePerson(event.currentTarget.checked ? other?.ticket.session : undefined)}
            />{' '}
            {t('merge_tickets.merge_customers')}
          </label>
          <p class="hint">{t('merge_tickets.merge_customers_hint')}</p>
        </div>
      )}
      {target && !isLink && hasDraft && (
        <p class="banner warn" role="alert">
          {t('merge_tickets.draft', numbers)}
        </p>
      )}
      {source && target && <p>{t(`merge_tickets.${effectOf(source, target)}`, numbers)}</p>}
    </FormDialog>
  )
}

function Outcome({ label, summary }: { label: string; summary: Summary }) {
  const t = useVisitorWords()
  return (
    <>
      <dt>{label}</dt>
      <dd class="truncate">
        <b>{numberOf(summary, t)}</b> <bdi>{titleOf(summary)}</bdi>
      </dd>
    </>
  )
}
