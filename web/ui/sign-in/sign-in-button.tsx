import { useRef, useState } from 'preact/hooks'
import { explain } from './explain.ts'
import { useSignInWords } from './words.ts'

/** A button for an alternative sign-in method. It shows the error if signing in fails. */
export function SignInButton({ label, onClick }: { label: string; onClick: () => Promise<unknown> }) {
  const t = useSignInWords()
  const [error, setError] = useState('')
  const isBusy = useRef(false)
  const run = async () => {
    if (isBusy.current) return
    isBusy.current = true
    setError('')
    await onClick().catch(async cause => setError(await explain(t, cause)))
    isBusy.current = false
  }
  return (
    <>
      <button type="button" class="btn" onClick={() => void run()}>
        <span class="truncate">{label}</span>
      </button>
      {error && (
        <p class="hint error" role="alert">
          {error}
        </p>
      )}
    </>
  )
}
