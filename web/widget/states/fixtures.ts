// Builds chat states for tests and previews.
import type {
  Agent,
  ChatState,
  Conversation,
  EndedItem,
  FileInfo,
  JoinedItem,
  MessageItem,
  PromptItem,
  SiteInfo,
  TimelineItem,
  WaitingItem,
} from '../../protocol/state.ts'

export const agent = (name: string | null, id = 'a1'): Agent => ({ agent: id, name, picture: null })

let count = 0
const next = (at: number) => {
  count++
  return { key: `k${count}`, seq: count, at }
}

export function message(
  from: MessageItem['from'],
  text: string,
  at: number,
  more: Partial<MessageItem> = {},
): MessageItem {
  return {
    ...next(at),
    kind: 'message',
    from,
    agent: null,
    text,
    files: [],
    choices: [],
    replyTo: null,
    isEdited: false,
    isRecalled: false,
    reactions: [],
    delivery: from === 'visitor' ? 'delivered' : null,
    failure: null,
    ...more,
  }
}
export const prompt = (text: string, at: number, more: Partial<PromptItem> = {}): PromptItem => ({
  ...next(at),
  kind: 'prompt',
  from: 'system',
  agent: null,
  name: null,
  text,
  ...more,
})
export const joined = (who: Agent, at: number): JoinedItem => ({ ...next(at), kind: 'joined', agent: who })
export const waiting = (at: number): WaitingItem => ({ ...next(at), kind: 'waiting' })
export const ended = (by: EndedItem['by'], at: number, who: Agent | null = null): EndedItem => ({
  ...next(at),
  kind: 'ended',
  by,
  agent: who,
})

export const file = (name: string, type: string, bytes: number, image: FileInfo['image'] = null): FileInfo => ({
  id: `f ${name}`,
  name,
  type,
  bytes,
  url: image?.thumbnail ?? `https://chat.example/v1/files/${encodeURIComponent(name)}`,
  image,
})

export const site = (more: Partial<SiteInfo> = {}): SiteInfo => ({
  isLoaded: true,
  isOpen: true,
  opens: null,
  appearance: {},
  teams: [],
  agents: [],
  replyMinutes: null,
  ...more,
})

export function conversation(items: readonly TimelineItem[], more: Partial<Conversation> = {}): Conversation {
  const messages = items.filter(item => item.kind === 'message')
  return {
    key: items[0]?.key ?? '',
    state: 'open',
    startedAt: items[0]?.at ?? 0,
    lastAt: messages.at(-1)?.at ?? 0,
    lastText: messages.at(-1)?.text ?? '',
    agent: null,
    team: null,
    rating: null,
    ...more,
  }
}

export const state = (more: Partial<ChatState> = {}): ChatState => ({
  connection: 'online',
  refused: null,
  isUnavailable: false,
  site: site(),
  visitor: null,
  items: [],
  hasEarlier: false,
  isLoadingEarlier: false,
  uploads: [],
  draft: '',
  conversations: [],
  conversation: null,
  queue: null,
  typing: null,
  isAgentOnline: null,
  unread: 0,
  firstUnread: null,
  card: null,
  canRate: false,
  ...more,
})
