import { Code } from '../components/code.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { passwordLinkUrl } from './people-data.ts'

/** Shows the link that lets a teammate choose a password. */
export function PasswordLink({ link, name, onClose }: { link: string; name: string; onClose: () => void }) {
  const say = useWords()
  const site = useSite()
  return (
    <Sheet title={say('who.link_for', { name })} onClose={onClose}>
      <p>{say('who.link_why', { name })}</p>
      <Code text={passwordLinkUrl(site, link)} label={say('who.link_for', { name })} />
      <p class="hint">{say('say.shown_once')}</p>
    </Sheet>
  )
}
