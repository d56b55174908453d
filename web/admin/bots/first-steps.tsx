import { check } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { EmptyState } from '../components/section.tsx'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { pagePath } from './entry.ts'
import { KNOWLEDGE_HASH } from './entry-link.tsx'
import type { EntryPage } from './types.ts'

const useEntryCount = () => useResource<EntryPage>(pagePath(1)).value?.total

/** The two steps to a first bot. */
export function FirstSteps({ onCreate }: { onCreate: () => void }) {
  const t = useWords()
  const entries = useEntryCount() ?? 0
  return (
    <EmptyState title={t('bot_setup.title')}>
      <ol class="first-steps">
        <li>
          <span class="avatar size-24">{entries > 0 ? <Icon path={check} size={14} /> : 1}</span>
          <p>
            <b>{t('bot_setup.entries')}</b>
            {entries > 0 ? t('bot_setup.entries_done', { n: entries }) : t('bot_setup.entries_hint')}
          </p>
          <a class={`btn ${entries > 0 ? '' : 'primary'}`} href={KNOWLEDGE_HASH}>
            {t('bot_setup.add_entries')}
          </a>
        </li>
        <li>
          <span class="avatar size-24">2</span>
          <p>
            <b>{t('bot_setup.bot')}</b>
            {t('bot_setup.bot_hint')}
          </p>
          <button type="button" class={`btn ${entries > 0 ? 'primary' : ''}`} onClick={onCreate}>
            {t('bots.new')}
          </button>
        </li>
      </ol>
    </EmptyState>
  )
}

/** Reminds an admin who created the bot first to add entries. */
export function MissingEntries() {
  const t = useWords()
  if (useEntryCount() !== 0) return null
  return (
    <p class="next-step">
      {t('bot_setup.no_entries')}
      <a class="btn small" href={KNOWLEDGE_HASH}>
        {t('bot_setup.add_entries')}
      </a>
    </p>
  )
}
