// The real panel of the widget with settings that are not published yet. The page around says what to show; nothing is sent.
import { render } from 'preact'
import type { SiteInfo } from '../../protocol/state.ts'
import { App } from '../../widget/app.tsx'
import type { Screen } from '../../widget/panel.tsx'
import { conversation, joined, message, state } from '../../widget/states/fixtures.ts'
import { PreviewChat, PreviewHost } from '../../widget/states/preview.ts'
import type { PreviewOptions } from './options.ts'

const DAY = 24 * 60 * 60 * 1000
const FIRST: Record<PreviewOptions['screen'], Screen> = {
  home: { name: 'home' },
  form: { name: 'write' },
  talk: { name: 'talk', shown: 'newest' },
  closed: { name: 'home' },
}

let shown: { screen: string; chat: PreviewChat; host: PreviewHost } | undefined

function siteOf({ screen, appearance, teams, agents, canChooseTeam }: PreviewOptions): SiteInfo {
  const isOpen = screen !== 'closed'
  const opens = isOpen ? null : new Date(Date.now() + DAY).setHours(9, 0, 0, 0)
  return { isLoaded: true, isOpen, opens, appearance, teams, agents, canChooseTeam, replyMinutes: isOpen ? 2 : null }
}

function show(told: PreviewOptions) {
  const { screen, theme, locale, agents, said } = told
  const site = siteOf(told)
  const page = { view: 'open', isFullScreen: false, locale, theme, prefill: null } as const
  const key = `${screen} ${said.join()}`
  if (shown?.screen === key) {
    shown.chat.set({ site })
    shown.host.set(page)
    return
  }
  const agent = agents[0] ?? { agent: 'a1', name: null, picture: null }
  const now = Date.now()
  const items = [message('visitor', said[0], now), joined(agent, now), message('agent', said[1], now, { agent })]
  const talk = conversation(items, { agent })
  const isTalk = screen === 'talk'
  const chat = new PreviewChat(
    state({ site, ...(isTalk && { items, conversation: talk, conversations: [talk], isAgentOnline: true }) }),
  )
  const host = new PreviewHost(page)
  shown = { screen: key, chat, host }
  render(<App key={key} chat={chat} host={host} first={FIRST[screen]} />, document.body)
}

// What is being edited around it keeps the focus: the panel takes it when it opens.
HTMLElement.prototype.focus = () => {}

addEventListener('message', ({ origin, source, data }) => {
  // Browser extensions write to frames, too.
  if (origin === location.origin && source === parent && data?.kind === 'preview') show(data as PreviewOptions)
})
parent.postMessage('ready', location.origin)
