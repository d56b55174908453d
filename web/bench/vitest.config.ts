// `make bench-requests` uses Vitest to run TypeScript on Node 20. CI does not run it.
import { resolve } from 'node:path'
import { defineConfig } from 'vitest/config'

export default defineConfig({
  root: resolve(import.meta.dirname, '..'),
  test: {
    include: ['bench/main.ts'],
    // A node that sheds load skips work, and would look cheaper.
    env: { EVERDESK_LOAD_SHEDDING: '0', EVERDESK_DB_CACHE_MIB: '64', MEASURE: '1' },
    disableConsoleIntercept: true,
    testTimeout: 0,
  },
})
