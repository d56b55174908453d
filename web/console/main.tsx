// The entry point of the agent console, which every node serves at `/console/`.
import { render } from 'preact'
import { takeSsoReturn } from '../api/sso-flow.ts'
import { nodesFromUrl, ownNode } from '../protocol/nodes.ts'
import { guardDoubleClicks } from '../ui/double-click.ts'
import { preferredLocale } from '../ui/language.ts'
import { App } from './app.tsx'

// This comes first, because it restores the query of the page that started the sign-in.
const sso = takeSsoReturn()
const nodes = [ownNode('console'), ...nodesFromUrl()]

guardDoubleClicks()
render(<App nodes={nodes} locale={preferredLocale()} sso={sso} />, document.body)
