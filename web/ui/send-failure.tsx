import { useTranslator } from './translator.ts'

interface SendFailureProps {
  class: string
  item: { key: string; failure?: string | null }
  outbox: { retry(key: string): void; discard(key: string): void }
}

/** The line below a message that could not be sent. The message stays visible, so its text can be copied. */
export function SendFailure({ class: className, item, outbox }: SendFailureProps) {
  const t = useTranslator()
  return (
    <p class={`${className} has-error`} role="alert">
      {t(item.failure === 'too_long' || item.failure === 'forbidden' ? `chat.${item.failure}` : 'chat.failed')}
      {item.failure !== 'too_long' && (
        <button type="button" onClick={() => outbox.retry(item.key)}>
          {t('retry')}
        </button>
      )}
      <button type="button" onClick={() => outbox.discard(item.key)}>
        {t('discard')}
      </button>
    </p>
  )
}
