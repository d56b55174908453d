import { useEffect, useRef, useState } from 'preact/hooks'
import type { ConversationView } from '../../api/types.ts'
import { check, down, pen } from '../../ui/action-icons.ts'
import { person, search } from '../../ui/console-icons.ts'
import { matchesQuery } from '../../ui/find-text.ts'
import { Icon } from '../../ui/icon.tsx'
import { isComposing } from '../../ui/keys.ts'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { personName } from '../../ui/names.ts'
import type { Option } from '../../ui/picker.tsx'
import { AgentAvatar } from '../agent-avatar.tsx'
import { useRecipients } from '../dialogs/use-recipients.tsx'
import { isPhone, useDesk, useScreen } from '../use-screen.ts'
import './owner-menu.css'
import { useCardWords } from './words.ts'

/** Shows a ticket's owner, and opens the menu that changes it. */
export function Owner({ view }: { view: ConversationView }) {
  const t = useCardWords()
  const screen = useScreen()
  const { people } = useDesk()
  const owner = view.state === 'waiting' ? null : (view.agent ?? view.last_agent)
  const content = (
    <>
      {owner ? <AgentAvatar agent={owner} size={20} /> : <Icon path={person} size={14} />}
      <span class="sr-only">{t('email_card.owner')} </span>
      <bdi class="truncate">{owner ? personName(people, owner) : t('inbox.unassigned')}</bdi>
    </>
  )
  if (!screen.can('transfer')) return <span class="ticket-fact">{content}</span>
  return (
    <MenuRoot
      popup={{ role: 'group' }}
      class="owner-menu"
      label={t('email_card.owner')}
      buttonClass="ticket-fact"
      button={
        <>
          {content}
          <Icon path={down} size={14} />
        </>
      }
    >
      {() => <OwnerChoices view={view} />}
    </MenuRoot>
  )
}

function OwnerChoices({ view }: { view: ConversationView }) {
  const t = useCardWords()
  const screen = useScreen()
  const { people, me } = useDesk()
  const [query, setQuery] = useState('')
  const field = useRef<HTMLInputElement>(null)
  const menu = useRef<HTMLDivElement>(null)
  const { self, teammates, teams, queue } = useRecipients(true, null, to => screen.transfer(to))
  // On a phone the keyboard would cover the menu.
  useEffect(() => void (isPhone() || field.current?.focus()), [])
  // A transfer opens the next conversation, but a ticket that the agent takes stays open.
  const take = () => (screen.can('take') ? void screen.take() : screen.takeOver())
  const options = [
    {
      ...self,
      text: t('email_card.owner_you', { name: personName(people, me.agent) }),
      pick: screen.can('take') || screen.can('takeOver') ? take : self.pick,
    },
    ...teammates,
    ...teams,
    ...(view.state !== 'waiting' ? [{ ...queue, text: t('inbox.unassigned'), hint: queue.text }] : []),
  ].filter(({ text }) => matchesQuery(text, query))
  const onKeyDown = (event: KeyboardEvent) => {
    if (isComposing(event) || event.key === 'ArrowLeft' || event.key === 'ArrowRight') event.stopPropagation()
    else if (event.key === 'Enter' && query.trim()) {
      // Otherwise the key would press the menu's button, which gets the focus back.
      event.preventDefault()
      menu.current?.querySelector<HTMLElement>('.owner-choice:not([aria-disabled=true])')?.click()
    }
  }
  return (
    <>
      {/* biome-ignore lint/a11y/useKeyWithClickEvents: this only keeps a click from closing the menu */}
      <label class="owner-search" onClick={event => event.stopPropagation()}>
        <Icon path={search} size={16} />
        <input
          ref={field}
          dir="auto"
          autocomplete="off"
          aria-label={t('transfer.assign_title')}
          placeholder={t('transfer.assign_title')}
          value={query}
          onInput={event => setQuery(event.currentTarget.value)}
          onKeyDown={onKeyDown}
        />
      </label>
      <p class="owner-status" role="status">
        {options.length === 0 && t('email_card.no_owner_found')}
      </p>
      <div ref={menu} role="menu" aria-label={t('transfer.assign_title')}>
        {options.map(option => (
          <Choice
            key={option.key}
            option={option}
            isOwner={option.key === `agent ${view.state === 'snoozed' ? view.last_agent : view.agent}`}
          />
        ))}
        <MenuItem icon={pen} onPick={() => screen.open('transfer')}>
          {t('email_card.assign_with_note')}
        </MenuItem>
      </div>
    </>
  )
}

function Choice({ option, isOwner }: { option: Option; isOwner: boolean }) {
  return (
    <button
      type="button"
      role="menuitem"
      class="owner-choice"
      tabIndex={-1}
      aria-current={isOwner}
      aria-disabled={option.isDisabled}
      onClick={event => {
        if (option.isDisabled) event.stopPropagation()
        else if (!isOwner) option.pick()
      }}
    >
      {option.avatar ?? <Icon path={option.icon ?? ''} />}
      <span>
        <bdi class="truncate">{option.text}</bdi> <small class="truncate">{option.hint}</small>
      </span>
      {isOwner && <Icon path={check} size={16} />}
    </button>
  )
}
