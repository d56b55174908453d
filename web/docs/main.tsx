// The reference of the admin API, at `/docs/` on each node's admin listener.
import { render } from 'preact'
import { setTranslator } from '../ui/translator.ts'
import { App } from './app.tsx'
import { loadDocsTranslator } from './words.ts'

/** The node's base URL, including any proxy path prefix, without a trailing slash. */
const base = location.origin + location.pathname.replace(/\/docs\/?(index\.html)?$/, '')
const locale = new URLSearchParams(location.search).get('lang') ?? navigator.language

void loadDocsTranslator(locale).then(t => {
  document.documentElement.lang = t.language
  document.documentElement.dir = t.direction
  setTranslator(t)
  render(<App base={base} />, document.body)
})
