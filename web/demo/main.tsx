// A made-up shop with the real chat, as any site has it: see the line in index.html.
import { render } from 'preact'
import { loadAccount } from '../api/account.ts'
import type { Queue } from '../npm/index.d.ts'
import { nodesFromUrl } from '../protocol/nodes.ts'
import { Shop } from './shop.tsx'
import { languageOf, texts } from './texts.ts'

const query = new URLSearchParams(location.search)
const language = languageOf(query.get('lang') ?? navigator.language)
document.documentElement.lang = language
document.title = texts[language].title

/** What the chat is told before and after it is there. */
const chat: Queue = window.$everdesk ?? ([] as unknown as Queue)
window.$everdesk = chat

// `/demo?nodes=127.0.0.1:8082,127.0.0.1:8083`: the chat goes on with these when this node dies.
const nodes = nodesFromUrl()
// Messages should reach the console that this browser is signed in to.
const site = query.get('site') || loadAccount()?.site || 'demo'
chat.push(['boot', { site, nodes }])

const root = document.getElementById('shop')
if (root) render(<Shop language={language} site={site} chat={chat} />, root)
