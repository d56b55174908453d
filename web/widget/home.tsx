import { useEffect, useRef } from 'preact/hooks'
import type { ChatState } from '../protocol/state.ts'
import { Avatar } from '../ui/avatar.tsx'
import { Icon } from '../ui/icon.tsx'
import { close, desk, next } from '../ui/icons.ts'
import { lazy } from '../ui/lazy.tsx'
import { localized } from '../ui/locale.ts'
import { sanitizeName } from '../ui/text.ts'
import { useTranslator } from '../ui/translator.ts'
import { awayHintKey, isAway, isUnstaffed, replyMinutes } from './availability.ts'

const LastConversation = lazy(() => import('./last-conversation.tsx').then(file => file.LastConversation))
const Opening = lazy(() => import('./opening.ts').then(file => file.Opening))

const AVATARS_MAX = 3
const TOPICS_MAX = 4
const REFUSALS = {
  no_site: 'status.no_site',
  identity_required: 'status.sign_in',
  identity_refused: 'status.unavailable',
  encryption: 'e2e.stopped',
  link_expired: 'status.link_expired',
} as const

interface HomeProps {
  state: ChatState
  locale: string
  /** The greeting takes the focus, so that screen readers announce it. */
  takesFocus: boolean
  onClose: () => void
  /** Starts a conversation, optionally with one of the site's topics. */
  onStart: (topic?: string) => void
  onContinue: () => void
  onEarlier: () => void
  onArticles: () => void
  onRetry: () => void
}

export function Home(props: HomeProps) {
  const t = useTranslator()
  const title = useRef<HTMLHeadingElement>(null)
  const { site, conversation, conversations, hasEarlier, greeting } = props.state
  const { appearance } = site
  const topics = localized(appearance.topics, props.locale)?.slice(0, TOPICS_MAX) ?? []
  // The hidden heading keeps its space until the visitor's variant is known.
  const isPending = site.hasGreetingExperiments === true && !greeting
  useEffect(() => {
    if (props.takesFocus) title.current?.focus()
  }, [props.takesFocus, site.isLoaded, isPending])
  return (
    <main class={`home ${site.isLoaded || props.state.refused ? '' : 'is-loading'}`}>
      <header class="hero">
        <p class="hero-top">
          {appearance.logo && <img class="logo" src={appearance.logo} alt="" />}
          <span class="truncate">{sanitizeName(appearance.name ?? '')}</span>
          <button type="button" class="icon-button close" aria-label={t('close')} onClick={props.onClose}>
            <Icon path={close} />
          </button>
        </p>
        {site.isLoaded && (
          <h1 ref={title} tabIndex={-1} dir="auto" class={isPending ? 'is-pending' : ''}>
            {localized({ ...appearance.greeting, ...greeting }, props.locale) || t('home.title')}
          </h1>
        )}
      </header>
      <div class="home-cards">
        <Start {...props} />
        {conversation && <LastConversation {...props} />}
        {appearance.help_center && !props.state.refused && (
          <button type="button" class="card home-history" onClick={props.onArticles}>
            {t('articles.search')}
            <Icon path={next} size={16} flips />
          </button>
        )}
        {(conversations.length > 1 || (conversation && hasEarlier)) && (
          <button type="button" class="card home-history" onClick={props.onEarlier}>
            {t('home.history')}
            <Icon path={next} size={16} flips />
          </button>
        )}
        {topics.length > 0 && !props.state.refused && (
          <section class="card topics">
            <h2>{t('home.topics')}</h2>
            {topics.map(topic => (
              <button type="button" key={topic} onClick={() => props.onStart(topic)}>
                <span dir="auto">{topic}</span>
                <Icon path={next} size={16} flips />
              </button>
            ))}
          </section>
        )}
      </div>
      {site.isLoaded && !appearance.hide_branding && (
        <p class="branding">
          <Icon path={desk} size={14} />
          Everdesk
        </p>
      )}
    </main>
  )
}

function Start({ state, onStart, onRetry }: HomeProps) {
  const t = useTranslator()
  const { site, refused } = state
  if (refused)
    return (
      <p class="card start-card" role="alert">
        {t(REFUSALS[refused])}
      </p>
    )
  if (!site.isLoaded)
    return (
      <div class="card start-card overdue">
        <p role="alert">{t('status.unavailable')}</p>
        <button type="button" class="btn" onClick={onRetry}>
          {t('retry')}
        </button>
      </div>
    )
  const minutes = replyMinutes(site)
  const away = isAway(site)
  return (
    <section class="card start-card">
      <div class="start-team">
        {site.agents.length > 0 && !site.appearance.hide_agents && (
          <span class="avatars">
            {site.agents.slice(0, AVATARS_MAX).map(({ agent, name, picture }) => (
              <Avatar key={agent} id={agent} name={name} picture={picture} />
            ))}
          </span>
        )}
        <div>
          <h2>
            {isUnstaffed(site) ? <Opening opens={site.opens} until={<span>{t('away.now')}</span>} /> : t('home.online')}
          </h2>
          {away ? <p>{t(awayHintKey(site))}</p> : minutes && <p>{t('home.reply_time', { n: minutes })}</p>}
        </div>
      </div>
      <button type="button" class="btn primary" onClick={() => onStart()}>
        {t(site.isOpen || !away ? 'home.start' : 'away.title')}
      </button>
    </section>
  )
}
