import type { ChatActions } from '../../protocol/actions.ts'
import type { Upload } from '../../protocol/state.ts'
import { FileLabel } from '../../ui/file-view.tsx'
import { fileSize } from '../../ui/sizes.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Key } from '../../ui/words.ts'

const FAILURE_TEXTS: Record<NonNullable<Upload['failure']>, Key> = {
  too_large: 'file.big_proxy',
  quota: 'file.quota',
  storage_full: 'file.storage_full',
  empty: 'file.empty',
  refused: 'file.refused',
}

/** Shows a rejected file in the log, with the reason and the visitor's options. */
export function FailedUpload({ upload, chat, onPick }: { upload: Upload; chat: ChatActions; onPick: () => void }) {
  const t = useTranslator()
  const discard = () => chat.cancelUpload(upload.key)
  const name = sanitizeName(upload.name)
  return (
    <li class="message me is-first is-last">
      <div class="message-row">
        <div class="message-parts">
          <span class="document">
            <FileLabel name={name} details={fileSize(upload.bytes, t.locale)} />
          </span>
        </div>
      </div>
      <p class="message-status has-error" role="alert">
        {upload.bytesMax
          ? t('file.big', { size: upload.bytesMax >> 20 })
          : t(FAILURE_TEXTS[upload.failure ?? 'refused'])}
        <button
          type="button"
          onClick={() => {
            discard()
            onPick()
          }}
        >
          {t('file.other')}
        </button>
        <button type="button" aria-label={t('file.remove', { name })} onClick={discard}>
          {t('discard')}
        </button>
      </p>
    </li>
  )
}
