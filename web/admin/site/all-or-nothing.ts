// Saves a form that needs several requests, so that a failure leaves nothing half saved.

import type { Method } from '../../api/site-api.ts'
import { isSameName } from '../../ui/find-text.ts'
import { PartlySaved } from './problem.ts'
import type { Site } from './site.ts'

/** Registers the request that reverts the step that has just succeeded. */
export type Undo = (method: Method, path: string, body?: unknown) => void

/**
 * Runs `save`, then reloads the paths in `changes`. If `save` fails, its finished steps are reverted, newest first.
 * Rejects with the error of `save`, or with `PartlySaved` if a step could not be reverted.
 */
export async function allOrNothing<Result>(
  site: Site,
  changes: readonly string[],
  save: (undo: Undo) => Promise<Result>,
): Promise<Result> {
  const undos: Parameters<Undo>[] = []
  try {
    return await save((...request) => void undos.unshift(request))
  } catch (error) {
    let isReverted = true
    for (const [method, path, body] of undos) {
      await site.api.write(method, path, body).catch(() => {
        isReverted = false
      })
    }
    throw isReverted ? error : new PartlySaved(error)
  } finally {
    await site.refresh(changes)
  }
}

/** Saves an item of a list, and removes it from `oldPath` if it was renamed. A path's query is used only to delete. */
export function saveRenamed<Result>(site: Site, path: string, oldPath: string | null, body: unknown): Promise<Result> {
  const put = () => site.api.write<Result>('PUT', path.split('?')[0] ?? '', body)
  return allOrNothing(site, [path.split('/')[0] ?? ''], async undo => {
    const saved = await put()
    if (oldPath === null || oldPath === path) return saved
    // The API ignores case and keeps the first spelling, so an item whose name changes only in case is created again.
    const isSameItem = isSameName(decodeURIComponent(oldPath), decodeURIComponent(path))
    if (!isSameItem) undo('DELETE', path)
    await site.api.write('DELETE', oldPath)
    if (!isSameItem) return saved
    return put().catch(cause => {
      throw new PartlySaved(cause)
    })
  })
}
