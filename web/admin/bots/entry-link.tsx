export const KNOWLEDGE_HASH = '#bots/knowledge'

/** Opens an entry in its editor. The console links to the same URL. */
export const EntryLink = ({ name }: { name: string }) => (
  <a href={`${KNOWLEDGE_HASH}/${encodeURIComponent(name)}`} dir="auto">
    {name}
  </a>
)

/** Returns the entry name in a URL fragment, or null if there is none. */
export function linkedEntry(hash: string): string | null {
  if (!hash.startsWith(`${KNOWLEDGE_HASH}/`)) return null
  const name = hash.slice(KNOWLEDGE_HASH.length + 1)
  try {
    return decodeURIComponent(name) || null
  } catch {
    return name
  }
}
