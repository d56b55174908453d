import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { copyText } from '../copy-text.ts'
import { saveFile } from '../save-file.ts'
import './sign-in.css'
import { useSignInWords } from './words.ts'

/** New recovery codes. They take the focus, so that a second press of Enter does not dismiss them. */
export function RecoveryCodes({ codes }: { codes: readonly string[] }) {
  const t = useSignInWords()
  const [isCopied, setCopied] = useState(false)
  const root = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => root.current?.focus(), [])
  const text = `${codes.join('\n')}\n`
  return (
    <div class="recovery-codes" ref={root} tabIndex={-1}>
      <p>{t('recovery.description')}</p>
      <ul aria-label={t('recovery.title')}>
        {codes.map(code => (
          <li key={code}>{code}</li>
        ))}
      </ul>
      <p class="button-row">
        <button type="button" class="btn" onClick={() => void copyText(text).then(() => setCopied(true))}>
          <span aria-live="polite">{t(isCopied ? 'recovery.copied' : 'recovery.copy')}</span>
        </button>
        <button type="button" class="btn" onClick={() => saveFile('everdesk-recovery-codes.txt', text, 'text/plain')}>
          {t('recovery.download')}
        </button>
      </p>
    </div>
  )
}
