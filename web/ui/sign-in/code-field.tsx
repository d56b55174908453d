import { useLayoutEffect, useRef } from 'preact/hooks'
import { useSignInWords } from './words.ts'

/** The field for the first code of a new authenticator app. Its name is `code`. */
export function CodeField() {
  const t = useSignInWords()
  const input = useRef<HTMLInputElement>(null)
  useLayoutEffect(() => input.current?.focus(), [])
  return (
    <label class="field">
      <span>{t('totp.code')}</span>
      <input ref={input} class="input" name="code" autocomplete="one-time-code" inputMode="numeric" required />
    </label>
  )
}
