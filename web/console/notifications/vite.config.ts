// Builds notices.js under a fixed name next to the console's page, because a service worker's scope is its own folder.
import { resolve } from 'node:path'
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  build: {
    target: 'es2022',
    outDir: resolve(import.meta.dirname, '../../dist'),
    emptyOutDir: false,
    reportCompressedSize: false,
    rolldownOptions: {
      input: resolve(import.meta.dirname, 'worker.ts'),
      output: { format: 'iife', entryFileNames: 'console/notices.js' },
    },
  },
})
