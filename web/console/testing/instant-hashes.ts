import { createHash } from 'node:crypto'
import { vi } from 'vitest'

/** Computes SHA-256 on the test's thread. Otherwise a reply waits for another thread while fake timers run ahead. */
export function mockInstantHashes(): void {
  const digest = async (_: unknown, data: unknown) =>
    Uint8Array.from(
      createHash('sha256')
        .update(data as Uint8Array)
        .digest(),
    ).buffer
  vi.spyOn(crypto.subtle, 'digest').mockImplementation(digest)
}
