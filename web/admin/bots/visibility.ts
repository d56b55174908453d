// Who can read an entry. The API stores this as two flags, `agents_only` and `public`.

export const VISIBILITIES = ['agents', 'bots', 'public'] as const
export type Visibility = (typeof VISIBILITIES)[number]

interface Flags {
  agents_only?: boolean
  public?: boolean
}

export const visibilityOf = (entry: Flags): Visibility =>
  entry.agents_only ? 'agents' : entry.public ? 'public' : 'bots'

export const visibilityFlags = (visibility: Visibility): Flags => ({
  public: visibility === 'public',
  agents_only: visibility === 'agents',
})

/** The query parameters that list the entries with each visibility. */
export const VISIBILITY_FILTERS: Record<Visibility, Record<string, string>> = {
  agents: { agents_only: 'true' },
  bots: { agents_only: 'false', public: 'false' },
  public: { public: 'true' },
}
