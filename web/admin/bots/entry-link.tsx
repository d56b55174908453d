export const KNOWLEDGE_HASH = '#bots/knowledge'

/** Opens an entry in its editor. The console links to the same address. */
export const EntryLink = ({ name }: { name: string }) => (
  <a href={`${KNOWLEDGE_HASH}/${encodeURIComponent(name)}`} dir="auto">
    {name}
  </a>
)

/** The name of the entry that an address links to, if any. */
export function linkedEntry(hash: string): string | null {
  if (!hash.startsWith(`${KNOWLEDGE_HASH}/`)) return null
  const name = hash.slice(KNOWLEDGE_HASH.length + 1)
  try {
    return decodeURIComponent(name) || null
  } catch {
    return name
  }
}
