import { PLATFORMS, type Platform } from '../../ui/channels.ts'
import { Icon } from '../../ui/icon.tsx'
import { PLATFORM_ICONS } from './platform-icons.ts'
import { useChannelWords } from './words.ts'

/** Mailboxes are connected on the Email page. */
const APPS = PLATFORMS.filter(platform => platform !== 'email')

/** A button for each messaging app that can be connected. */
export function PlatformTiles({ onPick }: { onPick: (platform: Platform) => void }) {
  const t = useChannelWords()
  return (
    <ul class="platform-tiles" aria-label={t('channel_account.platform')}>
      {APPS.map(platform => (
        <li key={platform}>
          <button type="button" class="btn" onClick={() => onPick(platform)}>
            <Icon path={PLATFORM_ICONS[platform]} />
            <b>{t(`channel.${platform}`)}</b> <span class="muted">{t(`platform_about.${platform}`)}</span>
          </button>
        </li>
      ))}
    </ul>
  )
}
