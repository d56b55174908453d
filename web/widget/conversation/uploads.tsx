import type { ChatActions } from '../../protocol/actions.ts'
import type { Upload } from '../../protocol/state.ts'
import { file, image } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { fileSize } from '../../ui/sizes.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useTranslator } from '../../ui/translator.ts'
import { pendingUploadText } from './pending-text.ts'
import { useDeviceOffline } from './use-device-offline.ts'

const IMAGE = /\.(png|jpe?g|gif|webp|heic|avif)$/i

interface UploadsProps {
  uploads: readonly Upload[]
  chat: ChatActions
  /** The URLs of image previews, by upload key. */
  previews: ReadonlyMap<string, string>
}

/** Lists the files that are attached to the next message. */
export function Uploads({ uploads, chat, previews }: UploadsProps) {
  const t = useTranslator()
  const isDeviceOffline = useDeviceOffline()
  const percent = new Intl.NumberFormat(t.locale, { style: 'percent' })
  if (uploads.length === 0) return null
  return (
    <ul class="uploads">
      {uploads.map(upload => {
        const name = sanitizeName(upload.name)
        const isDone = upload.state === 'done'
        return (
          <li key={upload.key}>
            {previews.has(upload.key) ? (
              <img src={previews.get(upload.key)} alt="" />
            ) : (
              <Icon path={IMAGE.test(name) ? image : file} size={16} />
            )}
            <span class="upload-info">
              <span class="truncate">{name}</span>
              {upload.state === 'uploading' && <progress value={upload.progress} max={1} aria-label={name} />}
              {upload.state === 'waiting' && <span class="muted">{t(pendingUploadText(upload, isDeviceOffline))}</span>}
            </span>
            <span class="muted numeric">
              {isDone
                ? fileSize(upload.bytes, t.locale)
                : upload.state === 'uploading' && percent.format(upload.progress)}
            </span>
            <button
              type="button"
              class="icon-button small"
              aria-label={t(isDone ? 'file.remove' : 'file.cancel', { name })}
              onClick={() => chat.cancelUpload(upload.key)}
            >
              <Icon path={close} size={14} />
            </button>
          </li>
        )
      })}
    </ul>
  )
}
