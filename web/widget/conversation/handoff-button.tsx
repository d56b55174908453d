import { useEffect, useState } from 'preact/hooks'
import { Icon } from '../../ui/icon.tsx'
import { desk } from '../../ui/icons.ts'
import { useTranslator } from '../../ui/translator.ts'

/** If the bot still has the conversation after this time, the visitor can ask again. */
const PENDING_MS = 10_000

/** Lets the visitor leave the bot at any time. */
export function HandoffButton({ onHandOff }: { onHandOff: () => void }) {
  const t = useTranslator()
  const [isPending, setPending] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setPending(false), PENDING_MS)
    return () => clearTimeout(timer)
  }, [isPending])
  const ask = () => {
    if (isPending) return
    setPending(true)
    onHandOff()
  }
  return (
    <button type="button" class="handoff" aria-disabled={isPending} onClick={ask}>
      <Icon path={desk} size={16} />
      {t(isPending ? 'queue.connecting' : 'chat.handoff')}
    </button>
  )
}
