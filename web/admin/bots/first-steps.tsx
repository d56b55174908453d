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
  const say = useWords()
  const entries = useEntryCount() ?? 0
  return (
    <EmptyState title={say('first.title')}>
      <ol class="first-steps">
        <li>
          <span class="av s24">{entries > 0 ? <Icon path={check} size={14} /> : 1}</span>
          <p>
            <b>{say('first.entries')}</b>
            {entries > 0 ? say('first.entries_done', { n: entries }) : say('first.entries_why')}
          </p>
          <a class={`btn ${entries > 0 ? '' : 'main'}`} href={KNOWLEDGE_HASH}>
            {say('first.entries_go')}
          </a>
        </li>
        <li>
          <span class="av s24">2</span>
          <p>
            <b>{say('first.bot')}</b>
            {say('first.bot_why')}
          </p>
          <button type="button" class={`btn ${entries > 0 ? 'main' : ''}`} onClick={onCreate}>
            {say('bots.one')}
          </button>
        </li>
      </ol>
    </EmptyState>
  )
}

/** Reminds an admin who created the bot first to add entries. */
export function MissingEntries() {
  const say = useWords()
  if (useEntryCount() !== 0) return null
  return (
    <p class="next-step">
      {say('first.no_entries')}
      <a class="btn small" href={KNOWLEDGE_HASH}>
        {say('first.entries_go')}
      </a>
    </p>
  )
}
