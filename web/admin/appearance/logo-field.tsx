import { useEffect, useRef, useState } from 'preact/hooks'
import { useWords } from '../words.ts'

const LOGO_MIB_MAX = 5
const LOGO_TYPES = ['image/png', 'image/jpeg', 'image/webp', 'image/gif']

/** A logo that is not published yet. An empty file without a URL removes the logo. */
export interface LogoChange {
  file: Blob
  url: string | null
}

export function LogoField({ url, onChange }: { url: string | null; onChange: (logo: LogoChange) => void }) {
  const t = useWords()
  const input = useRef<HTMLInputElement>(null)
  const [isRejected, setRejected] = useState(false)
  useEffect(() => () => void (url && URL.revokeObjectURL(url)), [url])
  const choose = async (file: File) => {
    const isUsable = LOGO_TYPES.includes(file.type) && file.size <= LOGO_MIB_MAX * 2 ** 20 && (await isImage(file))
    setRejected(!isUsable)
    if (isUsable) onChange({ file, url: URL.createObjectURL(file) })
  }
  return (
    <fieldset class="field">
      <legend class="label">{t('appearance.logo')}</legend>
      <div class="logo-field">
        {url && <img src={url} alt={t('appearance.logo')} />}
        <button type="button" class="btn small" onClick={() => input.current?.click()}>
          {t(url ? 'appearance.logo_replace' : 'appearance.logo_upload')}
        </button>
        {url && (
          <button type="button" class="btn ghost small" onClick={() => onChange({ file: new Blob(), url: null })}>
            {t('appearance.logo_remove')}
          </button>
        )}
        <input
          ref={input}
          type="file"
          hidden
          accept={LOGO_TYPES.join()}
          onChange={({ currentTarget }) => {
            const file = currentTarget.files?.[0]
            currentTarget.value = ''
            if (file) void choose(file)
          }}
        />
      </div>
      <p class={`hint ${isRejected ? 'error' : ''}`} aria-live="polite">
        {t(isRejected ? 'appearance.invalid_logo' : 'appearance.logo_hint', { n: LOGO_MIB_MAX })}
      </p>
    </fieldset>
  )
}

const isImage = (file: Blob) =>
  createImageBitmap(file).then(
    () => true,
    () => false,
  )
