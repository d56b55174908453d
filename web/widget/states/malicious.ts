// States with malicious text in every place that shows user content: `malicious talk 0`, `malicious home 3` and so on.
import { TEXTS } from '../../ui/testing/malicious-texts.ts'
import { agent, conversation, ended, file, joined, message, prompt, site, state } from './fixtures.ts'
import type { PreviewState } from './states.ts'

function statesOf(text: string): Record<string, PreviewState> {
  const now = Date.now()
  const author = { agent: text, name: text, picture: 'javascript:window.harmed=1' }
  const shop = site({
    appearance: {
      name: text,
      color: 'red;background:url(https://a.example)',
      greeting: { en: text },
      topics: { en: [text, 'short'] },
      fields: [{ name: text, required: true }, { name: 'email' }],
      privacy_url: 'javascript:window.harmed=1',
    },
    teams: [text, 'short'].map(name => ({ team: name, name })),
    canChooseTeam: true,
    agents: [author, agent('', 'a2')],
  })
  const files = [
    { ...file(text, text, 1), url: 'javascript:window.harmed=1' },
    { ...file(text, 'image/png', 1, { width: 1, height: 30_000, thumbnail: 'javascript:window.harmed=1' }), id: 'f2' },
  ]
  const question = message('agent', text, now, { agent: author, files })
  const items = [
    prompt(text, now, { name: text }),
    question,
    message('visitor', text, now, {
      replyTo: question.seq,
      reactions: [{ emoji: text.slice(0, 16), isMine: true, isTheirs: true }],
    }),
    joined(author, now),
    message('agent', text, now, { agent: author, choices: [text, 'short'] }),
  ]
  const open = conversation(items, { agent: author })
  const endedItems = [...items, ended('agent', now, author)]
  const upload = {
    key: 'u',
    name: text,
    bytes: 1,
    progress: 0.5,
    state: 'uploading',
    failure: null,
    file: null,
  } as const
  const ongoing = state({
    site: shop,
    items,
    conversation: open,
    conversations: [open],
    typing: author,
    draft: text,
    uploads: [upload, { ...upload, key: 'f', state: 'failed', failure: 'refused' }],
  })
  const bot = { id: 'b1', name: text }
  const markdown = `**${text}**\n- [link](${text})\n- [link](javascript:window.harmed=1)\n\`\`\`\n${text}`
  const botItems = [message('visitor', 'Hello', now), message('system', markdown, now, { bot })]
  const withBot = conversation(botItems, { state: 'bot', bot })
  const closed = { ...open, state: 'ended', rating: null } as const
  return {
    home: {
      chat: state({ site: shop, conversation: open, conversations: [open, open], unread: 1e9 }),
      first: { name: 'home' },
    },
    write: { chat: state({ site: shop, draft: text }), first: { name: 'write' } },
    talk: { chat: ongoing, first: { name: 'talk', shown: 'newest' } },
    bot: {
      chat: state({
        site: shop,
        items: botItems,
        conversation: withBot,
        conversations: [withBot],
        botDraft: { bot, text },
      }),
      first: { name: 'talk', shown: 'newest' },
    },
    ended: {
      chat: { ...ongoing, items: endedItems, conversation: closed, conversations: [closed], canRate: true },
      first: { name: 'talk', shown: 'newest' },
    },
    earlier: { chat: ongoing, first: { name: 'earlier' } },
    card: {
      chat: state({ site: shop, card: { key: 'c', kind: 'invitation', text, name: text, agent: author } }),
      view: 'card',
    },
  }
}

export const malicious: Record<string, () => PreviewState> = Object.fromEntries(
  TEXTS.flatMap((text, at) =>
    Object.keys(statesOf('')).map(name => [`malicious ${name} ${at}`, () => statesOf(text)[name] as PreviewState]),
  ),
)
