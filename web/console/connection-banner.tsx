import { retry } from '../ui/action-icons.ts'
import { useWords } from '../ui/console-words.ts'
import { Icon } from '../ui/icon.tsx'
import { useDesk } from './use-screen.ts'

/** Shows a one-line banner while the console is disconnected. */
export function ConnectionBanner() {
  const t = useWords()
  const { connection } = useDesk()
  return (
    <div role="status">
      {connection === 'offline' && (
        <p class="banner warn">
          <Icon path={retry} size={16} />
          {t('connection.reconnecting')}
        </p>
      )}
    </div>
  )
}
