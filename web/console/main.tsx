// The agents' console, at `/console/` of any node.
import { render } from 'preact'
import { preferredLocale } from '../ui/language.ts'
import { App } from './app.tsx'

/** The node's address, with the sub-path of a proxy. */
const base = new URL(location.pathname.replace(/console\/?(index\.html)?$/, ''), location.href).href
const query = new URLSearchParams(location.search)
const others = (query.get('nodes') ?? '').split(',').filter(Boolean)
const nodes = [base, ...others.map(node => `${location.protocol}//${node}/`)]

render(<App nodes={nodes} locale={preferredLocale()} />, document.body)
