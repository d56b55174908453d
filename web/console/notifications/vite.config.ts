// notices.js has a name that never changes, and stands beside the console's page: a worker serves what lies below its address.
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
