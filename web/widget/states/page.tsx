// A preview of the widget. `states.html` shows all states, `?state=home&theme=dark&locale=zh-CN` shows one, and `?live`
// runs the real chat client. Tests use it for screenshots and accessibility checks. It is not shipped.
import { render } from 'preact'
import type { ChatActions } from '../../protocol/actions.ts'
import type { HostState } from '../../protocol/host.ts'
import { App } from '../app.tsx'
import type { Screen } from '../panel.tsx'
import { liveChat } from './live.ts'
import { malicious } from './malicious.ts'
import { PreviewChat, PreviewHost } from './preview.ts'
import { states } from './states.ts'

const query = new URLSearchParams(location.search)
const locale = query.get('locale') ?? 'en-GB'

function show(chat: ChatActions, view: HostState['view'] = 'open', first?: Screen) {
  const theme = (query.get('theme') ?? 'auto') as HostState['theme']
  const host = new PreviewHost({ view, isFullScreen: query.has('phone'), locale, theme, prefill: null })
  render(<App chat={chat} host={host} first={first} />, document.body)
}

function Gallery() {
  return (
    <main class="gallery">
      {Object.keys(states).map(name => {
        const frameQuery = new URLSearchParams(query)
        frameQuery.set('state', name)
        return (
          <figure key={name}>
            <figcaption>{name}</figcaption>
            <iframe src={`?${frameQuery}`} title={name} />
          </figure>
        )
      })}
    </main>
  )
}

const chosen = { ...states, ...malicious }[query.get('state') ?? '']?.(locale)
if (query.has('live')) show(liveChat())
else if (chosen) show(new PreviewChat(chosen.chat), chosen.view, chosen.first)
else render(<Gallery />, document.body)
