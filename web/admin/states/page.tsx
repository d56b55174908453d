// Renders the admin pages with an in-memory site: `states.html?state=people&theme=dark&locale=zh-CN`. Without a state,
// it links to all of them. Tests use it for screenshots and accessibility checks. It is not shipped.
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

/** Waits until the page has loaded its code and then its data. */
async function waitForRender() {
  while (!document.querySelector('h1') || document.querySelector('.skeleton')) await pause(20)
  await pause(50)
}

async function show({ section, prepare, act }: State) {
  const api = new FakeApi()
  prepare?.(api)
  window.fetch = api.fetch as typeof fetch
  // Lets tests simulate another user or the network.
  Object.assign(window, { api })
  if (name === 'login') localStorage.clear()
  else saveAccount({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' })
  if (name === 'onboarding') startOnboarding()
  else sessionStorage.clear()
  if (name === 'access-denied') Object.assign(api.resources.me?.agent as object, { role: 'agent' })
  history.replaceState(null, '', `${location.search}#${section}`)
  render(<App nodes={[new URL('..', location.href).href]} locale={query.get('locale') ?? 'en-GB'} />, document.body)
  await waitForRender()
  await act?.(api)
  await waitForRender()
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
