// The agents' console, at `/console/` of any node.
import { render } from 'preact'
import { takeSsoReturn } from '../api/sso-flow.ts'
import { preferredLocale } from '../ui/language.ts'
import { App } from './app.tsx'

// This comes first, because it restores the query of the page that started the sign-in.
const sso = takeSsoReturn()
/** The node's address, with the sub-path of a proxy. */
const base = new URL(location.pathname.replace(/console\/?(index\.html)?$/, ''), location.href).href
const query = new URLSearchParams(location.search)
const others = (query.get('nodes') ?? '').split(',').filter(Boolean)
const nodes = [base, ...others.map(node => `${location.protocol}//${node}/`)]

render(<App nodes={nodes} locale={preferredLocale()} sso={sso} />, document.body)
