// A fictional shop that embeds the real chat as any site would. See the script tag in index.html.
import { render } from 'preact'
import { loadAccount } from '../api/account.ts'
import type { Queue } from '../npm/index.d.ts'
import { nodesFromUrl } from '../protocol/nodes.ts'
import { Shop } from './shop.tsx'
import { languageOf, texts } from './texts.ts'

const query = new URLSearchParams(location.search)
// The sample bot answers only on pages with this parameter, so that it never makes promises on a real website.
query.set('shop', 'everdesk-demo')
history.replaceState(null, '', `?${query}${location.hash}`)
const language = languageOf(query.get('lang') ?? navigator.language)
document.documentElement.lang = language
document.title = texts[language].title

/** The widget's command queue, which works before and after the widget has loaded. */
const chat: Queue = window.$everdesk ?? ([] as unknown as Queue)
window.$everdesk = chat

// With `/demo?nodes=127.0.0.1:8082,127.0.0.1:8083`, the chat fails over to those nodes if this one dies.
const nodes = nodesFromUrl()
// Messages should reach the console that this browser is signed in to.
const site = query.get('site') || loadAccount()?.site || 'demo'
chat.push(['boot', { site, nodes }])

const root = document.getElementById('shop')
if (root) render(<Shop language={language} site={site} chat={chat} />, root)
