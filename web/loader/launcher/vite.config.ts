// The module that widget.js imports. Its name has no hash, so that a cached loader still finds it after an upgrade.
import { resolve } from 'node:path'
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  build: {
    target: 'es2020',
    outDir: resolve(import.meta.dirname, '../../dist'),
    emptyOutDir: false,
    reportCompressedSize: false,
    rolldownOptions: {
      input: resolve(import.meta.dirname, 'launcher.ts'),
      preserveEntrySignatures: 'strict',
      output: { entryFileNames: 'widget/launcher.js' },
    },
  },
})
