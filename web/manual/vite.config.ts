// Builds the manual's script and styles under fixed names, because the crate `manual` writes the pages that load them.
import { resolve } from 'node:path'
import { mergeConfig } from 'vite'
import pages from '../vite.config.ts'

export default mergeConfig(pages, {
  build: {
    rolldownOptions: {
      input: resolve(import.meta.dirname, 'main.ts'),
      output: { entryFileNames: 'manual/manual.js', assetFileNames: 'manual/manual[extname]' },
    },
  },
})
