// `make screenshots` uses Vitest to run TypeScript on Node 20. CI does not run it.
import { resolve } from 'node:path'
import { defineConfig } from 'vitest/config'

export default defineConfig({
  root: resolve(import.meta.dirname, '..'),
  test: {
    include: ['screenshots/main.ts'],
    env: { FONTCONFIG_FILE: resolve(import.meta.dirname, 'fonts.conf') },
    testTimeout: 240_000,
  },
})
