import { sanitizeName } from '../../ui/text.ts'
import { useDesk } from '../use-screen.ts'

/** The names of knowledge base entries. For admins and owners, they link to the admin pages. */
export function EntryLinks({ entries }: { entries: readonly string[] }) {
  const { role } = useDesk().me
  const canOpen = role === 'admin' || role === 'owner'
  return (
    <span class="entry-links">
      {entries.map((name, at) => (
        <span key={name}>
          {at > 0 && ', '}
          {canOpen ? (
            <a href={entryUrl(name)} target="_blank" rel="noopener" dir="auto">
              {sanitizeName(name)}
            </a>
          ) : (
            <bdi>{sanitizeName(name)}</bdi>
          )}
        </span>
      ))}
    </span>
  )
}

const entryUrl = (name: string) => `../admin/#bots/knowledge/${encodeURIComponent(name)}`
