// Configures the report with the time of each test. It is in the build cache, because tests do not write to the checkout.
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export function timesReporter(suite: string): ['junit', { outputFile: string; includeConsoleOutput: boolean }] {
  const outputFile = join(process.env.CARGO_TARGET_DIR ?? tmpdir(), 'vitest', `${suite}.xml`)
  return ['junit', { outputFile, includeConsoleOutput: false }]
}
