import { isPlatform } from '../../ui/channels.ts'
import { useWords } from '../../ui/console-words.ts'
import { lazy } from '../../ui/lazy.tsx'

const AccountName = lazy(async () => (await import('./parts.ts')).AccountName)

/** Names the messaging platform of a conversation. Web and app chats have no badge. */
export function ChannelBadge({ channel, account }: { channel: string; account?: string | undefined }) {
  const t = useWords()
  if (!isPlatform(channel)) return null
  return (
    <span class="tag">
      {t(`channel.${channel}`)}
      {account && <AccountName account={account} />}
    </span>
  )
}
