// Prints node logs and saves browser traces when a test fails, before its cluster and browser are removed.
import { beforeEach } from 'vitest'
import { saveTraces } from './browser.ts'
import { printNodeLogs } from './cluster.ts'

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => {
    printNodeLogs()
    await saveTraces()
  })
})
