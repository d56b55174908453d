// Renders the cluster page with an in-memory cluster: `states.html?state=node-down&theme=dark&locale=zh-CN`. Without a
// state, it links to all of them. Tests use it for screenshots and accessibility checks. It is not shipped.
import { render } from 'preact'
import { App } from '../app.tsx'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { states } from './states.ts'

const query = new URLSearchParams(location.search)
const name = query.get('state') ?? ''
if (query.has('theme')) document.documentElement.dataset.theme = query.get('theme') ?? ''

const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

async function show(name: string) {
  const cluster = new FakeCluster(Number(query.get('nodes') ?? 3), Number(query.get('shards') ?? 6))
  window.fetch = cluster.fetch as typeof fetch
  // Lets tests simulate cluster events.
  Object.assign(window, { cluster })
  const { section = '', prepare, act } = states[name] ?? {}
  prepare?.(cluster)
  sessionStorage.clear()
  if (name !== 'login') sessionStorage.setItem('everdesk.cluster.authorization', 'Bearer admin_1')
  history.replaceState(null, '', `${location.search}#${section}`)
  render(<App ownUrl="http://10.0.0.1:9080/" locale={query.get('locale') ?? 'en-GB'} />, document.body)
  while (!document.querySelector('main h1')) await pause(20)
  await pause(150)
  await act?.(cluster)
  await pause(50)
  document.body.dataset.ready = ''
}

if (name in states) void show(name)
else {
  const links = Object.keys(states).map(each => (
    <li key={each}>
      <a href={`?${new URLSearchParams({ ...Object.fromEntries(query), state: each })}`}>{each}</a>
    </li>
  ))
  render(<ul>{links}</ul>, document.body)
}
