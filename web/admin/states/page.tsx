// The whole administration on a site in memory: `states.html?state=people&theme=dark&locale=zh-CN`; without a state, links to all.
// Tests take their pictures and look for barriers here. Not shipped.
import { render } from 'preact'
import { saveAccount } from '../../api/account.ts'
import { App } from '../app.tsx'
import { startOnboarding } from '../onboarding.tsx'
import { FakeApi } from '../testing/fake-api.ts'
import type { State } from './actions.ts'
import { states } from './states.ts'

const query = new URLSearchParams(location.search)
const name = query.get('state') ?? ''
const root = document.documentElement
if (query.has('theme')) root.dataset.theme = query.get('theme') ?? ''

const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

/** Pages come with code of their own, and then ask for what they show. */
async function isRendered() {
  while (!document.querySelector('h1') || document.querySelector('.ghosts')) await pause(20)
  await pause(50)
}

async function show({ section, prepare, act }: State) {
  const api = new FakeApi()
  prepare?.(api)
  window.fetch = api.fetch as typeof fetch
  // For tests that do what a colleague or the network does.
  Object.assign(window, { api })
  if (name === 'login') localStorage.clear()
  else saveAccount({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' })
  if (name === 'set-up') startOnboarding()
  else sessionStorage.clear()
  if (name === 'not-yours') Object.assign(api.resources.me?.agent as object, { role: 'agent' })
  history.replaceState(null, '', `${location.search}#${section}`)
  render(<App nodes={[new URL('..', location.href).href]} locale={query.get('locale') ?? 'en-GB'} />, document.body)
  await isRendered()
  await act?.(api)
  await isRendered()
  document.body.dataset.ready = ''
}

const chosen = states[name]
if (chosen) void show(chosen)
else {
  const links = Object.keys(states).map(each => (
    <li key={each}>
      <a href={`?${new URLSearchParams({ ...Object.fromEntries(query), state: each })}`}>{each}</a>
    </li>
  ))
  render(<ul>{links}</ul>, document.body)
}
