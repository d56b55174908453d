// A fake chat and host page for previews and their tests. Actions change only the local state.

import type { ChatActions } from '../../protocol/actions.ts'
import type { HostActions, HostState } from '../../protocol/host.ts'
import { Observable } from '../../protocol/observable.ts'
import type { ChatState, Facts, FormName, FormValues, MessageItem } from '../../protocol/state.ts'
import { message, waiting } from './fixtures.ts'

class PreviewStore<State extends object> extends Observable<State> {
  state: State
  constructor(state: State) {
    super()
    this.state = state
  }
  set(part: Partial<State>) {
    this.state = { ...this.state, ...part }
    this.notify(() => this.state)
  }
}

export class PreviewHost extends PreviewStore<HostState> implements HostActions {
  close = () => this.set({ view: 'closed' })
  open = () => this.set({ view: 'open' })
  setLook = () => {}
  showCard = (height: number | null) => {
    if (this.state.view !== 'open') this.set({ view: height === null ? 'closed' : 'card' })
  }
}

export class PreviewChat extends PreviewStore<ChatState> implements ChatActions {
  private change(seq: number, part: (item: MessageItem) => Partial<MessageItem>) {
    this.set({
      items: this.state.items.map(item =>
        item.seq === seq && item.kind === 'message' ? { ...item, ...part(item) } : item,
      ),
    })
  }
  send(text: string, more: { files?: readonly string[]; replyTo?: number } = {}) {
    const chosen = this.state.uploads.filter(upload => more.files?.includes(upload.key))
    if (!text && chosen.length === 0) return null
    const files = chosen.flatMap(upload => (upload.file ? [upload.file] : []))
    const item = message('visitor', text, Date.now(), { files, replyTo: more.replyTo ?? null })
    this.set({
      items: [...this.state.items, item],
      draft: '',
      uploads: this.state.uploads.filter(upload => !chosen.includes(upload)),
    })
    return item.key
  }
  async suggestionEntries() {
    return Object.values(this.state.site.appearance.topics ?? {}).flatMap(topics =>
      topics.map(topic => ({ questions: [topic] })),
    )
  }
  async articles(query: string) {
    const titles = Object.values(this.state.site.appearance.topics ?? {}).flat()
    const found = titles.filter(title => title.toLowerCase().includes(query.toLowerCase()))
    return found.map(title => ({ title, answer: title }))
  }
  retry(key: string) {
    this.set({
      items: this.state.items.map(item =>
        item.key === key && item.kind === 'message' ? { ...item, delivery: 'sending' } : item,
      ),
    })
  }
  discard(key: string) {
    this.set({ items: this.state.items.filter(item => item.key !== key) })
  }
  upload(file: File) {
    const key = `upload ${this.state.uploads.length}`
    const info = {
      id: key,
      name: file.name,
      type: file.type,
      bytes: file.size,
      url: 'https://chat.example/file',
      image: null,
    }
    this.set({
      uploads: [
        ...this.state.uploads,
        { key, name: file.name, bytes: file.size, progress: 1, state: 'done', failure: null, file: info },
      ],
    })
    return key
  }
  cancelUpload(key: string) {
    this.set({ uploads: this.state.uploads.filter(upload => upload.key !== key) })
  }
  typing(draft: string) {
    this.set({ draft })
  }
  setForm(name: FormName, values?: FormValues) {
    this.set({ forms: { ...this.state.forms, [name]: values } })
  }
  retryLoading() {}
  read() {
    if (this.state.unread) this.set({ unread: 0, firstUnread: null })
  }
  react(seq: number, emoji: string, on: boolean) {
    this.change(seq, item => ({
      reactions: [
        ...item.reactions.filter(each => each.emoji !== emoji),
        ...(on
          ? [{ emoji, isMine: true, isTheirs: item.reactions.some(each => each.emoji === emoji && each.isTheirs) }]
          : []),
      ],
    }))
  }
  edit(seq: number, text: string) {
    this.change(seq, () => ({ text, isEdited: true }))
  }
  recall(seq: number) {
    this.change(seq, () => ({ text: '', files: [], isRecalled: true }))
  }
  rate(score: number, comment = '') {
    const { conversation } = this.state
    if (!conversation) return
    const rated = { ...conversation, rating: { score, comment } }
    this.set({ conversation: rated, conversations: [...this.state.conversations.slice(0, -1), rated] })
  }
  endConversation() {}
  handOff() {
    const { conversation, items } = this.state
    if (!conversation) return
    const queued = { ...conversation, state: 'waiting', bot: undefined } as const
    this.set({
      items: [...items, waiting(Date.now())],
      conversation: queued,
      conversations: [queued],
      botDraft: null,
      queue: { position: 2, waitMs: null, opens: null },
    })
  }
  dismissCard() {
    this.set({ card: null })
  }
  loadEarlier() {
    this.set({ hasEarlier: false })
    return Promise.resolve()
  }
  about({ email }: Facts) {
    if (email) this.set({ email })
  }
  setTeam(team: string | null) {
    this.set({ team: team ?? undefined })
  }
  transcript() {
    return Promise.resolve(new Blob(['<h1>Transcript</h1>'], { type: 'text/html' }))
  }
  canMailTranscript() {
    return Promise.resolve(true)
  }
  mailTranscript() {
    return Promise.resolve('no_address' as const)
  }
}
