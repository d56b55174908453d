import type { SiteInfo } from '../../protocol/state.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { useTranslator } from '../../ui/translator.ts'
import { awayHintKey, isAway, replyMinutes } from '../availability.ts'
import { describeOpening } from '../opening.ts'

const AVATARS_MAX = 3

/** Shows who will answer and how soon, before the first message. */
export function Greeting({ site }: { site: SiteInfo }) {
  const t = useTranslator()
  const minutes = replyMinutes(site)
  return (
    <li class="greeting">
      {site.agents.length > 0 && !site.appearance.hide_agents && (
        <span class="avatars">
          {site.agents.slice(0, AVATARS_MAX).map(({ agent, name, picture }) => (
            <Avatar key={agent} size={44} id={agent} name={name} picture={picture} />
          ))}
        </span>
      )}
      {isAway(site) && <strong>{describeOpening(site.opens, t)}</strong>}
      <p>{t(isAway(site) ? awayHintKey(site) : 'chat.empty')}</p>
      {minutes ? <p class="muted">{t('home.reply_time', { n: minutes })}</p> : null}
    </li>
  )
}
