// Configures the pages that nodes serve. scripts/build.mjs builds each separately, and the loader has its own config.
import { defineConfig } from 'vitest/config'
import { timesReporter } from './scripts/test-times.ts'

export default defineConfig({
  root: import.meta.dirname,
  // Relative URLs work under a proxy's subpath.
  base: './',
  css: {
    postcss: {
      plugins: [
        {
          // Applies the dark tokens also when the system theme is dark and the page has not chosen a theme.
          postcssPlugin: 'system-dark-theme',
          Once(root, { AtRule }) {
            root.walkRules('[data-theme="dark"]', rule => {
              if (!rule.source?.input.file?.endsWith('tokens.css')) return
              const media = new AtRule({ name: 'media', params: '(prefers-color-scheme: dark)' })
              rule.before(media.append(rule.clone({ selector: ':root:not([data-theme])' })))
            })
          },
        },
      ],
    },
  },
  build: {
    // This covers syntax only: `lib` in tsconfig.json limits the built-in methods. README.md lists the oldest browsers.
    target: 'es2022',
    outDir: 'dist',
    emptyOutDir: false,
    modulePreload: false,
    reportCompressedSize: false,
    assetsInlineLimit: 0,
  },
  server: {
    // `npm run dev` forwards API requests to a node that `make run` has started.
    proxy: { '/v1': { target: process.env.EVERDESK_URL ?? 'http://127.0.0.1:8080', ws: true } },
  },
  test: {
    include: ['{api,protocol,loader,scripts,ui,widget,console,admin,cluster,manual}/**/*.test.{ts,tsx}'],
    environment: 'node',
    // By default, one core stays idle.
    maxWorkers: '100%',
    reporters: ['default', timesReporter('pages')],
  },
})
