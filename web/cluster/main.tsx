// The entry point of the cluster page, which every node serves at `/cluster/` on its admin address.
import { render } from 'preact'
import { ownNode } from '../protocol/nodes.ts'
import { App } from './app.tsx'

const query = new URLSearchParams(location.search)

render(<App ownUrl={ownNode('cluster')} locale={query.get('lang') ?? navigator.language} />, document.body)
