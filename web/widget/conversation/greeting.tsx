import type { SiteInfo } from '../../protocol/state.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { useTranslator } from '../../ui/translator.ts'

const FACES_MAX = 3

/** Who will answer, and how soon, before anything was said. */
export function Greeting({ site }: { site: SiteInfo }) {
  const say = useTranslator()
  const minutes = site.replyMinutes && Math.max(1, Math.round(site.replyMinutes))
  return (
    <li class="hello">
      {site.agents.length > 0 && (
        <span class="faces">
          {site.agents.slice(0, FACES_MAX).map(({ agent, name, picture }) => (
            <Avatar key={agent} size={44} id={agent} name={name} picture={picture} />
          ))}
        </span>
      )}
      <p>{say('talk.hello')}</p>
      {minutes ? <p class="quiet">{say('home.pace', { n: minutes })}</p> : null}
    </li>
  )
}
