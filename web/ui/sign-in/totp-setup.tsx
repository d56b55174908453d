import { encode } from 'uqr'
import type { SiteResponse } from '../../api/schemas.ts'
import './sign-in.css'
import { useSignInWords } from './words.ts'

/** The QR code and the secret for an authenticator app. */
export function TotpSetup({ secret, uri }: SiteResponse<'TotpSetup'>) {
  const t = useSignInWords()
  // Scanners need a margin of four modules.
  const { size, data } = encode(uri, { ecc: 'M', border: 4 })
  const path = data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : ''))).join('')
  return (
    <div class="totp-setup">
      <p>{t('totp.scan')}</p>
      <svg viewBox={`0 0 ${size} ${size}`} role="img" aria-label={t('totp.qr')}>
        <path d={path} />
      </svg>
      <p class="hint">{t('totp.manual')}</p>
      <code>{secret.replace(/.{4}(?!$)/g, '$& ')}</code>
    </div>
  )
}
