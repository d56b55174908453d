// The visitor's panel: what the iframe beside the bubble shows.
import { render } from 'preact'
import { connectHost } from '../protocol/host.ts'
import { loadTranslator } from '../ui/languages.ts'
import { App } from './app.tsx'

// Most pages speak the visitor's own language, so its words come while the page around says what it wants.
void loadTranslator(navigator.language).catch(() => {})
connectHost().then(async ({ chat, host }) => {
  const words = await loadTranslator(host.state.locale)
  render(<App chat={chat} host={host} words={words} />, document.body)
})
