// The administration of a site, at `/admin/` of any node.
import { render } from 'preact'
import { preferredLocale } from '../ui/language.ts'
import { App } from './app.tsx'

/** The node's address, with the sub-path of a proxy. */
const base = new URL(location.pathname.replace(/admin\/?(index\.html)?$/, ''), location.href).href

render(<App nodes={[base]} locale={preferredLocale()} />, document.body)
