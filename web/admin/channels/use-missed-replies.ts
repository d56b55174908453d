import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { useResource, useSite } from '../site/use-site.ts'
import type { Account, Draft } from './platforms.ts'

const PATH = 'mail'

export interface MissedReplies {
  isOn: boolean
  onSwitch: (isOn: boolean) => void
  /** Call it once the mailbox of this name is saved. */
  save(name: string): Promise<void>
}

/**
 * The choice to email missed chat replies from this mailbox. It is offered only while the site has no other way to send
 * them, and is on for a new mailbox, whose `opened` is null.
 */
export function useMissedReplies(
  draft: Draft,
  opened: Account | null,
  saved: Account | null,
  onChange: () => void,
): MissedReplies | null {
  const site = useSite()
  const { value: mail, etag } = useResource<SiteResponse<'MailView'>>(draft.platform === 'email' ? PATH : null)
  const [choice, setChoice] = useState(opened ? null : true)
  const isNamed = saved !== null && mail?.mailbox === saved.name
  if (!mail || mail.can_send || (mail.mailbox !== '' && !isNamed) || !draft.fields.smtp_server?.trim()) return null
  const isUsed = isNamed && mail.on
  const isOn = choice ?? isUsed
  return {
    isOn,
    onSwitch(next) {
      setChoice(next)
      onChange()
    },
    async save(mailbox) {
      if (isOn === isUsed) return
      const { can_send: _, ...settings } = mail
      const change = isOn ? { on: true, mailbox, base_url: mail.base_url || site.api.nodes[0] } : { mailbox: '' }
      await site.write('PUT', PATH, { ...settings, ...change }, { etag, changes: [PATH] })
    },
  }
}
