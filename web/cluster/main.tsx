// The page about the cluster, at `/cluster/` of each node's address for operators.
import { render } from 'preact'
import { ownNode } from '../protocol/nodes.ts'
import { App } from './app.tsx'

const query = new URLSearchParams(location.search)

render(<App own={ownNode('cluster')} locale={query.get('lang') ?? navigator.language} />, document.body)
