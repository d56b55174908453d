import { useState } from 'preact/hooks'
import type { FileInfo } from '../protocol/state.ts'
import { file as fileIcon } from './action-icons.ts'
import './file-view.css'
import { Icon } from './icon.tsx'
import { fileKind, fileSize } from './sizes.ts'
import { safeHref, sanitizeName } from './text.ts'
import { useTranslator } from './translator.ts'

const WIDTH_MAX = 212
/** With words below it. */
const CARD_WIDTH_MAX = 248
const HEIGHT_MAX = 260

/** A file of a message: pictures are shown, everything else is saved. */
export function FileView({ file, isCard = false }: { file: FileInfo; isCard?: boolean }) {
  const say = useTranslator()
  const [isBroken, setBroken] = useState(false)
  const href = safeHref(file.url) ?? undefined
  const name = sanitizeName(file.name)
  if (file.image && href && !isBroken) {
    const { width, height, thumbnail } = file.image
    // Its room is kept before it arrives, so that nothing moves while somebody reads.
    const scale = Math.min(1, (isCard ? CARD_WIDTH_MAX : WIDTH_MAX) / width, HEIGHT_MAX / height)
    return (
      <a class="picture" href={href} target="_blank" rel="noopener noreferrer">
        <img
          src={safeHref(thumbnail) ?? href}
          alt={say('file.image', { name })}
          width={Math.max(48, Math.round(width * scale))}
          height={Math.max(32, Math.round(height * scale))}
          onError={() => setBroken(true)}
        />
      </a>
    )
  }
  return (
    <a class="document" href={href} target="_blank" rel="noopener noreferrer" download={name}>
      <DocumentLines
        name={name}
        below={[fileKind(name), fileSize(file.bytes, say.locale)].filter(Boolean).join(' · ')}
      />
    </a>
  )
}

export function DocumentLines({ name, below }: { name: string; below: string }) {
  return (
    <>
      <span class="document-icon">
        <Icon path={fileIcon} />
      </span>
      <span class="document-lines">
        <b class="cut" dir="auto">
          {name}
        </b>
        <small>{below}</small>
      </span>
    </>
  )
}
