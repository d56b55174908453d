// A preview of the console on an in-memory site: `states.html?state=conversation&theme=dark&locale=zh-CN`. Without a state, it
// links to all of them. Tests use it for screenshots and accessibility checks. It is not shipped.
import { render } from 'preact'
import { memoryStore } from '../../protocol/store.ts'
import '../../ui/console.css'
import { setTranslator } from '../../ui/translator.ts'
import '../../ui/tokens.css'
import '../../ui/ui.css'
import { loadConsoleTranslator } from '../../ui/console-words.ts'
import { App } from '../app.tsx'
import { Composer } from '../conversation/lazy-parts.ts'
import { Desk } from '../desk/desk.ts'
import { Lists } from '../desk/lists.ts'
import { Screen } from '../screen.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { Workspace } from '../workspace.tsx'
import { malicious } from './malicious.ts'
import { type State, states } from './states.ts'

const query = new URLSearchParams(location.search)
const locale = query.get('locale') ?? 'en-GB'
const name = query.get('state') ?? ''
const root = document.documentElement
if (query.has('theme')) root.dataset.theme = query.get('theme') ?? ''

const node = new URL('..', location.href).href

const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

async function show(state: State) {
  // Some states type into the composer without waiting for it.
  await Composer.preload()
  const site = new FakeSite()
  state.site(site)
  window.fetch = site.fetch as typeof fetch
  const account = { site: 'demo', name: 'Fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, {
    nodes: [node],
    store: memoryStore(),
    connect: site.connect,
    onLogout: () => {},
  })
  const screen = new Screen(desk, new Lists(desk))
  const t = await loadConsoleTranslator(locale)
  setTranslator(t)
  root.lang = t.language
  root.dir = t.direction
  // Tests use these to simulate visitors and network faults.
  Object.assign(window, { site, screen })
  void desk.start()
  render(<Workspace screen={screen} />, document.body)
  await pause(200)
  while (!desk.state.isSeatLoaded || desk.state.mine.some(({ row }) => !row)) await pause(20)
  await state.act?.(screen, site)
  await pause(150)
  // Dialogs are loaded on demand.
  while (screen.state.dialog && !document.querySelector('dialog')) await pause(20)
  document.body.dataset.ready = ''
}

const chosen = { ...states, ...malicious }[name]
if (name === 'login') {
  render(<App nodes={[node]} locale={locale} />, document.body)
  void pause(200).then(() => {
    document.body.dataset.ready = ''
  })
} else if (chosen) void show(chosen)
else {
  const links = ['login', ...Object.keys(states)].map(each => (
    <li key={each}>
      <a href={`?${new URLSearchParams({ ...Object.fromEntries(query), state: each })}`}>{each}</a>
    </li>
  ))
  render(<ul>{links}</ul>, document.body)
}
