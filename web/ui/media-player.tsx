import type { FileInfo } from '../protocol/state.ts'
import { save } from './action-icons.ts'
import { Icon } from './icon.tsx'
import { useTranslator } from './translator.ts'

/** The types that nodes detect from a file's content and serve with range requests. */
const PLAYABLE = /^(audio\/(mpeg|mp4|aac|ogg|webm|wav|flac)|video\/(mp4|webm|ogg|quicktime))$/

export const isPlayable = ({ type }: FileInfo) => PLAYABLE.test(type)

interface MediaPlayerProps {
  type: string
  href: string
  /** What is played, if not `href`. Empty while it is being prepared. */
  source?: string
  name: string
  /** The browser cannot play this file. */
  onError: () => void
}

/** The browser's own player, with the file's name as a download link. */
export function MediaPlayer({ type, href, source = href, name, onError }: MediaPlayerProps) {
  const t = useTranslator()
  const Player = type.startsWith('video/') ? 'video' : 'audio'
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: it only stops player keys from triggering shortcuts
    <div class="player" onKeyDown={event => event.key !== 'Escape' && event.stopPropagation()}>
      <Player src={source || undefined} controls playsInline preload="metadata" aria-label={name} onError={onError} />
      <a
        href={href}
        target="_blank"
        rel="noopener noreferrer"
        download={name}
        aria-label={t('file.download', { name })}
      >
        <span class="truncate" dir="auto">
          {name}
        </span>
        <Icon path={save} size={14} />
      </a>
    </div>
  )
}
