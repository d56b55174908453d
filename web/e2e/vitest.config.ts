// Configures the browser tests. Those in e2e/ run against real nodes (EVERDESK_BIN).
import { resolve } from 'node:path'
import { defineConfig } from 'vitest/config'
import { timesReporter } from '../scripts/test-times.ts'
import { failureList } from './failure-list.ts'
import { SweepsFirst } from './sweeps-first.ts'

export default defineConfig({
  root: resolve(import.meta.dirname, '..'),
  test: {
    include: ['{e2e,loader,widget,console,admin,cluster}/**/*.e2e.ts'],
    globalSetup: ['e2e/preview-server.ts'],
    setupFiles: ['e2e/on-failure.ts'],
    // Tests often wait for a timer, so four workers suit a machine with two cores. Measurements run alone.
    maxWorkers: process.env.MEASURE || process.env.DAY ? 1 : 4,
    // A worker loads Playwright once. Each file still starts its own nodes and browser.
    isolate: false,
    sequence: { sequencer: SweepsFirst },
    // On a busy test machine, nodes must not shed load or replace a leader that is only waiting for the CPU.
    env: {
      EVERDESK_LOAD_SHEDDING: '0',
      EVERDESK_DB_CACHE_MIB: '64',
      ...(!process.env.MEASURE && { EVERDESK_ELECTION_MIN_MS: '1000', EVERDESK_ELECTION_MAX_MS: '1500' }),
    },
    expect: { poll: { timeout: 15_000 } },
    testTimeout: 240_000,
    hookTimeout: 120_000,
    reporters: ['default', timesReporter('browser'), failureList],
  },
})
