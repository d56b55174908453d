// Renders the real widget panel with unpublished settings. The parent page posts the options, and nothing is sent to
// the server.
import { render } from 'preact'
import type { SiteInfo } from '../../protocol/state.ts'
import { App } from '../../widget/app.tsx'
import type { Screen } from '../../widget/panel.tsx'
import { conversation, joined, message, state } from '../../widget/states/fixtures.ts'
import { PreviewChat, PreviewHost } from '../../widget/states/preview.ts'
import type { PreviewOptions } from './options.ts'

const DAY = 24 * 60 * 60 * 1000
const FIRST_SCREEN: Record<PreviewOptions['screen'], Screen> = {
  home: { name: 'home' },
  form: { name: 'write' },
  talk: { name: 'talk', shown: 'newest' },
  closed: { name: 'home' },
}

let rendered: { key: string; chat: PreviewChat; host: PreviewHost } | undefined

function siteOf({ screen, appearance, teams, agents, canChooseTeam }: PreviewOptions): SiteInfo {
  const isOpen = screen !== 'closed'
  const opens = isOpen ? null : new Date(Date.now() + DAY).setHours(9, 0, 0, 0)
  return { isLoaded: true, isOpen, opens, appearance, teams, agents, canChooseTeam, replyMinutes: isOpen ? 2 : null }
}

function show(options: PreviewOptions) {
  const { screen, theme, locale, agents, said: sampleTexts } = options
  const site = siteOf(options)
  const page = { view: 'open', isFullScreen: false, locale, theme, prefill: null } as const
  const key = `${screen} ${sampleTexts.join()}`
  if (rendered?.key === key) {
    rendered.chat.set({ site })
    rendered.host.set(page)
    return
  }
  const agent = agents[0] ?? { agent: 'a1', name: null, picture: null }
  const now = Date.now()
  const items = [
    message('visitor', sampleTexts[0], now),
    joined(agent, now),
    message('agent', sampleTexts[1], now, { agent }),
  ]
  const sample = conversation(items, { agent })
  const isConversation = screen === 'talk'
  const chat = new PreviewChat(
    state({
      site,
      ...(isConversation && { items, conversation: sample, conversations: [sample], isAgentOnline: true }),
    }),
  )
  const host = new PreviewHost(page)
  rendered = { key, chat, host }
  render(<App key={key} chat={chat} host={host} first={FIRST_SCREEN[screen]} />, document.body)
}

// The panel takes the focus when it opens, but the field being edited in the parent page must keep it.
HTMLElement.prototype.focus = () => {}

addEventListener('message', ({ origin, source, data }) => {
  // Browser extensions also post messages to frames.
  if (origin === location.origin && source === parent && data?.kind === 'preview') show(data as PreviewOptions)
})
parent.postMessage('ready', location.origin)
