// The entry point of the widget's iframe.
import { render } from 'preact'
import { connectHost } from '../protocol/host.ts'
import { loadTranslator } from '../ui/languages.ts'
import { App } from './app.tsx'

// The first render does not wait for this.
import('../ui/double-click.ts').then(file => file.guardDoubleClicks()).catch(() => {})
// Most host pages use the browser's language, so its texts are preloaded while the host page connects.
void loadTranslator(navigator.language).catch(() => {})
connectHost().then(async ({ chat, host }) => {
  const words = await loadTranslator(host.state.locale)
  render(<App chat={chat} host={host} words={words} />, document.body)
})
