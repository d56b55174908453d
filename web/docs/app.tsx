import { useEffect, useState } from 'preact/hooks'
import '../ui/tokens.css'
import '../ui/ui.css'
import '../ui/console.css'
import { Alert } from '../ui/alert.tsx'
import type { Document } from '../ui/api-reference/document.ts'
import { ApiReference } from '../ui/api-reference/reference.tsx'
import type { Send } from '../ui/api-reference/try.tsx'
import { useTheme } from '../ui/theme.ts'
import './docs.css'
import { useWords } from './words.ts'

/** Anyone can read the reference. Requests use the token in the field, which is never stored. */
export function App({ base }: { base: string }) {
  const t = useWords()
  const [document, setDocument] = useState<Document | null>(null)
  const [hasFailed, setFailed] = useState(false)
  const [token, setToken] = useState('')
  const source = `${base}/openapi.json`
  useTheme()
  useEffect(() => {
    loadDocument(source).then(setDocument, () => setFailed(true))
  }, [source])
  const send: Send = async (address, init) =>
    fetch(base + address, {
      ...init,
      headers: { ...init.headers, ...(token.trim() && { Authorization: `Bearer ${token.trim()}` }) },
      cache: 'no-store',
    })
  return (
    <main class="docs">
      <h1>{t('docs.title')}</h1>
      <div class="field">
        <label for="token">{t('docs.token')}</label>
        <input
          id="token"
          class="input"
          type="password"
          autocomplete="off"
          aria-describedby="token-hint"
          value={token}
          onInput={event => setToken(event.currentTarget.value)}
        />
        <p class="hint" id="token-hint">
          {t('docs.token_hint')} <code>everdesk admin api-tokens create</code>
        </p>
      </div>
      <Alert text={hasFailed ? t('docs.load_failed') : null} />
      {document && <ApiReference document={document} base={base} source={source} send={send} />}
    </main>
  )
}

async function loadDocument(source: string): Promise<Document> {
  const response = await fetch(source)
  if (!response.ok) throw new Error(`${source} returned ${response.status}`)
  return response.json()
}
