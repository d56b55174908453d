// The reference of the admin API, at `/docs/` on each node's admin listener.
import { render } from 'preact'
import { setSay } from '../ui/say.ts'
import { App } from './app.tsx'
import { speakDocs } from './words.ts'

/** The node's address, with the sub-path of a proxy and no trailing slash. */
const base = location.origin + location.pathname.replace(/\/docs\/?(index\.html)?$/, '')
const locale = new URLSearchParams(location.search).get('lang') ?? navigator.language

void speakDocs(locale).then(say => {
  document.documentElement.lang = say.language
  document.documentElement.dir = say.direction
  setSay(say)
  render(<App base={base} />, document.body)
})
