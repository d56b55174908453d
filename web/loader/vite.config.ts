// widget.js is a single classic script with a fixed name, so that it runs on old pages and under strict policies.
import { resolve } from 'node:path'
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  build: {
    target: 'es2020',
    outDir: resolve(import.meta.dirname, '../dist'),
    emptyOutDir: false,
    reportCompressedSize: false,
    // As a library, because Vite adds no preload helper to the dynamic imports of libraries.
    lib: {
      entry: resolve(import.meta.dirname, 'loader.ts'),
      formats: ['iife'],
      name: 'everdesk',
      fileName: () => 'widget.js',
    },
  },
})
