import { useEffect, useState } from 'preact/hooks'
import { check } from '../../ui/action-icons.ts'
import { copyText } from '../../ui/copy-text.ts'
import { Icon } from '../../ui/icon.tsx'
import { copy } from '../icons.ts'
import { useWords } from '../words.ts'

const CONFIRMATION_MS = 3000

/** A button that copies text and briefly shows a confirmation. */
export function CopyButton({ text, label }: { text: string; label?: string }) {
  const t = useWords()
  const [isCopied, setCopied] = useState(false)
  useEffect(() => {
    if (!isCopied) return
    const timer = setTimeout(() => setCopied(false), CONFIRMATION_MS)
    return () => clearTimeout(timer)
  }, [isCopied])
  return (
    <button type="button" class="btn small" onClick={() => void copyText(text).then(() => setCopied(true))}>
      <Icon path={isCopied ? check : copy} size={14} />
      <span aria-live="polite">{isCopied ? t('action.copied') : (label ?? t('action.copy'))}</span>
    </button>
  )
}

/** A monospace block with a copy button. */
export function Code({ text, label }: { text: string; label: string }) {
  return (
    <figure class="code" aria-label={label}>
      <CopyButton text={text} />
      <pre>{text}</pre>
    </figure>
  )
}
