// Where the device stores an agent's drafts. Both the console and the admin pages delete them when the agent signs out.
import type { Key, Store } from '../protocol/store.ts'
import type { Account } from './account.ts'

/** The start of a draft's key, and of a file's. The account's key and the session or the file's ID follow. */
export const DRAFT_ROW = 'console draft'
export const FILE_ROW = 'console file'

/** The key under which the device stores an agent's drafts and unsent messages. */
export const accountKey = ({ site, agent }: Account) => `console/${site}/${agent}`

/** How many conversations have a draft. Never rejects. */
export async function countDrafts(store: Store, account: string): Promise<number> {
  const drafts = await store.list<[key: string]>([DRAFT_ROW, account]).catch(() => [])
  return new Set(drafts.map(([key]) => key.split('/')[0])).size
}

/** Deletes the drafts of an account and their files, including those of other tabs. Never rejects. */
export async function deleteDrafts(store: Store, account: string): Promise<void> {
  try {
    const drafts = await store.list<[session: string]>([DRAFT_ROW, account])
    const files = await store.list<{ id: string }>([FILE_ROW, account])
    const keys: Key[] = [
      ...drafts.map(([session]) => [DRAFT_ROW, account, session]),
      ...files.map(({ id }) => [FILE_ROW, account, id]),
    ]
    await store.write(keys.map(key => [key, undefined]))
  } catch {}
}
