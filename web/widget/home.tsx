import { useEffect, useRef } from 'preact/hooks'
import type { ChatState } from '../protocol/state.ts'
import { localized } from '../protocol/state.ts'
import { Avatar } from '../ui/avatar.tsx'
import { Icon } from '../ui/icon.tsx'
import { close, desk, next } from '../ui/icons.ts'
import { sanitizeName } from '../ui/text.ts'
import { timeFormats } from '../ui/times.ts'
import { useTranslator } from '../ui/translator.ts'
import { agentName } from './agent-name.ts'
import { describeOpening } from './opening.ts'

const FACES_MAX = 3
const TOPICS_MAX = 4

interface HomeProps {
  state: ChatState
  /** The panel is on the screen: its first words are read out. */
  isOpen: boolean
  onClose: () => void
  /** Begins a conversation, perhaps with one of the site's topics. */
  onStart: (topic?: string) => void
  onContinue: () => void
  onEarlier: () => void
}

export function Home(props: HomeProps) {
  const say = useTranslator()
  const title = useRef<HTMLHeadingElement>(null)
  const { site, conversation, conversations, hasEarlier } = props.state
  const { appearance } = site
  const topics = localized(appearance.topics, say.locale)?.slice(0, TOPICS_MAX) ?? []
  useEffect(() => {
    if (props.isOpen) title.current?.focus()
  }, [props.isOpen, site.isLoaded])
  return (
    <main class={`home ${site.isLoaded || props.state.refused ? '' : 'is-loading'}`}>
      <header class="hero">
        <p class="hero-top">
          <span class="cut">{sanitizeName(appearance.name ?? '')}</span>
          <button type="button" class="ib" aria-label={say('close')} onClick={props.onClose}>
            <Icon path={close} />
          </button>
        </p>
        {site.isLoaded && (
          <h1 ref={title} tabIndex={-1} dir="auto">
            {localized(appearance.greeting, say.locale) || say('home.title')}
          </h1>
        )}
      </header>
      <div class="home-cards">
        {(site.isLoaded || props.state.refused) && <Start {...props} />}
        {conversation && <LastConversation {...props} />}
        {(conversations.length > 1 || (conversation && hasEarlier)) && (
          <button type="button" class="card home-earlier" onClick={props.onEarlier}>
            {say('home.earlier')}
            <Icon path={next} size={16} flips />
          </button>
        )}
        {topics.length > 0 && !props.state.refused && (
          <section class="card topics">
            <h2>{say('home.topics')}</h2>
            {topics.map(topic => (
              <button type="button" key={topic} onClick={() => props.onStart(topic)}>
                <span dir="auto">{topic}</span>
                <Icon path={next} size={16} flips />
              </button>
            ))}
          </section>
        )}
      </div>
      <p class="made-by">
        <Icon path={desk} size={14} />
        Everdesk
      </p>
    </main>
  )
}

function Start({ state, onStart }: HomeProps) {
  const say = useTranslator()
  const { site, refused } = state
  if (refused) return <p class="card start">{say(refused === 'no_site' ? 'net.no_site' : 'net.identity')}</p>
  const minutes = site.replyMinutes && Math.max(1, Math.round(site.replyMinutes))
  return (
    <section class="card start">
      <div class="start-who">
        {site.agents.length > 0 && (
          <span class="faces">
            {site.agents.slice(0, FACES_MAX).map(({ agent, name, picture }) => (
              <Avatar key={agent} id={agent} name={name} picture={picture} />
            ))}
          </span>
        )}
        <div>
          <h2>{site.isOpen ? say('home.here') : describeOpening(site.opens, say)}</h2>
          {site.isOpen ? minutes && <p>{say('home.pace', { n: minutes })}</p> : <p>{say('shut.how')}</p>}
        </div>
      </div>
      <button type="button" class="btn main" onClick={() => onStart()}>
        {say(site.isOpen ? 'home.start' : 'shut.title')}
      </button>
    </section>
  )
}

function LastConversation({ state, onContinue }: HomeProps) {
  const say = useTranslator()
  const { conversation, unread, site, isAgentOnline } = state
  if (!conversation) return null
  const name = agentName(conversation.agent, site, say)
  return (
    <button type="button" class="card last-conversation" onClick={onContinue}>
      <Avatar
        id={conversation.agent?.agent}
        name={conversation.agent?.name ?? site.appearance.name ?? null}
        picture={conversation.agent?.picture}
        isOnline={conversation.state === 'open' && isAgentOnline === true}
      />
      <span class="last-said">
        <span class="last-who">
          <b class="cut">{name}</b>
          <span class="quiet">{timeFormats(say.locale).ago(conversation.lastAt, say('now'))}</span>
        </span>
        <span class="cut" dir="auto">
          {conversation.lastText.slice(0, 200) || say('talk.file')}
        </span>
      </span>
      {unread > 0 && (
        <span class="count">
          <span aria-hidden="true">{unread > 9 ? '9+' : unread}</span>
          <span class="sr">{say('home.unread', { n: unread })}</span>
        </span>
      )}
    </button>
  )
}
