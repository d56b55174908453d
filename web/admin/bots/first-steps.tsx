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
    <EmptyState title={t('first.title')}>
      <ol class="first-steps">
        <li>
          <span class="av s24">{entries > 0 ? <Icon path={check} size={14} /> : 1}</span>
          <p>
            <b>{t('first.entries')}</b>
            {entries > 0 ? t('first.entries_done', { n: entries }) : t('first.entries_why')}
          </p>
          <a class={`btn ${entries > 0 ? '' : 'main'}`} href={KNOWLEDGE_HASH}>
            {t('first.entries_go')}
          </a>
        </li>
        <li>
          <span class="av s24">2</span>
          <p>
            <b>{t('first.bot')}</b>
            {t('first.bot_why')}
          </p>
          <button type="button" class={`btn ${entries > 0 ? 'main' : ''}`} onClick={onCreate}>
            {t('bots.one')}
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
      {t('first.no_entries')}
      <a class="btn small" href={KNOWLEDGE_HASH}>
        {t('first.entries_go')}
      </a>
    </p>
  )
}
