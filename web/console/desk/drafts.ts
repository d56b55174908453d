// An agent's unsent text for each conversation. It is stored on the device and shared by all tabs.
// Invariant: a reply and a note are separate texts, and nothing here copies one into the other.

import { DRAFT_ROW, deleteDrafts } from '../../api/stored-drafts.ts'
import type { EmailEnvelope } from '../../protocol/frames.ts'
import { Observable } from '../../protocol/observable.ts'
import { memoryStore, type Store } from '../../protocol/store.ts'
import { BatchedStore } from './batched-store.ts'
import { DraftFiles } from './draft-files.ts'
import type { Audience } from './envelope.ts'

export type Mode = 'reply' | 'note'

/** What the agent changed in a forward. */
export interface ForwardChoices {
  /** Set while the forward is written in place of its ticket's composer. */
  open?: { forwards: readonly string[]; subject: string } | undefined
  /** The ids of the files that must not be sent. */
  removed?: readonly string[]
  /** The keys of the chosen messages, and of those that the forward was started from. */
  messages?: { keys: readonly string[]; initial: readonly string[] }
  start?: SideStart | undefined
}

/** The request with which an unfinished send started a side conversation, and its session once a node has answered. */
export interface SideStart {
  idempotencyKey: string
  to: string | undefined
  subject: string | undefined
  session?: string
}

export interface Invitation {
  session: string
  text: string
  idempotencyKey: string
}

export interface Draft {
  reply: string
  note: string
  /** The names of the reply's files, and of the note's. They reveal a file that the device could not store. */
  fileNames: readonly string[]
  noteFileNames: readonly string[]
  /** The fields of an email that the agent has changed. */
  envelope?: EmailEnvelope | undefined
  /** The default recipients when the reply was started. A later email changes them only when it stops Send. */
  audience?: Audience | undefined
  /** The message that the reply answers, and the customer's address when it was chosen. */
  quoted?: { seq: number; address: string | undefined } | undefined
  /** The last event when the reply was started, or when the agent was last warned about a newer message. */
  seenSeq?: number | undefined
  forward?: ForwardChoices | undefined
  /** The unsaved text of a message or note. It has a key of its own, and other tabs do not follow it. */
  edit?: { seq: number; text: string } | undefined
  /** An invitation that no node has answered yet. Its row is separate, so that other tabs do not overwrite it. */
  invitation?: Invitation | undefined
  /** The agent chose the note field or wrote in it. This is per tab, so one tab cannot switch another's field. */
  isNote: boolean
}

type Change =
  | [session: string, mode: Mode, text: string]
  | [session: string, 'envelope', EmailEnvelope | undefined]
  | [session: string, 'audience', Audience | undefined]
  | [session: string, 'quoted', Draft['quoted']]
  | [session: string, 'forward', ForwardChoices | undefined]
  | [file: string, 'removed', undefined]

const EMPTY: Draft = { reply: '', note: '', fileNames: [], noteFileNames: [], isNote: false }
export const FILE_NAMES = { reply: 'fileNames', note: 'noteFileNames' } as const

export const hasContent = ({ reply, fileNames }: Draft) => Boolean(reply || fileNames.length)
export const isReplyStarted = (draft: Draft) => hasContent(draft) || Boolean(draft.envelope)
const isUnsent = (draft: Draft) =>
  hasContent(draft) ||
  Boolean(draft.note || draft.noteFileNames.length || draft.forward || draft.edit || draft.invitation)

export class Drafts extends Observable {
  readonly files: DraftFiles
  #store: Store
  #account: string
  #drafts = new Map<string, Draft>()
  #writesInFlight = 0
  #changed = new Set<string>()
  #tabs: BroadcastChannel | null = null

  constructor(store: Store, account: string) {
    super()
    this.#store = store
    this.#account = account
    this.files = new DraftFiles(store, account, id =>
      this.#tabs?.postMessage([id, 'removed', undefined] satisfies Change),
    )
  }

  /** Loads the stored drafts, and follows the other tabs until `stop`. */
  async load(): Promise<void> {
    const loading = Promise.all([this.#read(), this.files.load()])
    this.#tabs = new BroadcastChannel(`everdesk.drafts.${this.#account}`)
    this.#tabs.onmessage = async ({ data: [session, mode, text] }: MessageEvent<Change>) => {
      await loading
      if (mode === 'removed') this.files.forget(session)
      else this.#apply(session, { [mode]: text })
    }
    await loading
  }

  stop(): void {
    this.#flush()
    this.#tabs?.close()
    this.#tabs = null
  }

  /** Deletes all drafts from the device. Later changes, such as those of a closing composer, are not stored. */
  discard(): void {
    void deleteDrafts(this.#store, this.#account)
    this.#store = memoryStore()
  }

  get(session: string): Draft {
    return this.#drafts.get(session) ?? EMPTY
  }

  /** How many conversations have something that signing out would delete. */
  get unsentCount(): number {
    return new Set([...this.#drafts].flatMap(([key, draft]) => (isUnsent(draft) ? [key.split('/')[0]] : []))).size
  }

  get invitations(): Invitation[] {
    return [...this.#drafts.values()].flatMap(({ invitation }) => invitation ?? [])
  }

  setInvitation(invitation: Invitation, isPending: boolean): void {
    const key = `${invitation.session}/invitation/${invitation.idempotencyKey}`
    this.#save(key, { invitation: isPending ? invitation : undefined })
    this.#flush()
  }

  setEdit(key: string, edit: Draft['edit']): void {
    if (!edit && !this.get(key).edit) return
    this.#save(key, { edit })
    if (!edit) this.#flush()
  }

  setText(session: string, mode: Mode, text: string): void {
    this.#save(session, { [mode]: text })
    this.#tabs?.postMessage([session, mode, text] satisfies Change)
    // Text that was just sent must not come back after a quick reload.
    if (!text) this.#flush()
  }

  setEnvelope(session: string, envelope: EmailEnvelope | undefined): void {
    this.#save(session, { envelope })
    this.#tabs?.postMessage([session, 'envelope', envelope] satisfies Change)
    this.#flush()
  }

  /** Forgets whom an empty reply answers. Deleting the text does not, because the agent may be rewriting it. */
  resetIfEmpty(session: string): void {
    const draft = this.get(session)
    if (hasContent(draft)) return
    if (draft.envelope) this.setEnvelope(session, undefined)
    if (draft.quoted) this.setQuoted(session, undefined)
  }

  setQuoted(session: string, quoted: Draft['quoted']): void {
    this.#save(session, { quoted })
    this.#tabs?.postMessage([session, 'quoted', quoted] satisfies Change)
  }

  setAudience(session: string, audience: Audience | undefined): void {
    this.#save(session, { audience })
    this.#tabs?.postMessage([session, 'audience', audience] satisfies Change)
  }

  setSeenSeq(session: string, seenSeq: number | undefined): void {
    this.#save(session, { seenSeq })
  }

  setForward(session: string, forward: ForwardChoices | undefined): void {
    this.#save(session, { forward })
    this.#tabs?.postMessage([session, 'forward', forward] satisfies Change)
    this.#flush()
  }

  /** Resolves when a reload would find `start`. */
  async setSideStart(key: string, start: SideStart | undefined): Promise<void> {
    this.setForward(key, { ...this.get(key).forward, start })
    if (this.#store instanceof BatchedStore) await this.#store.whenWritten()
  }

  setFileNames(session: string, mode: Mode, names: readonly string[]): void {
    this.#save(session, { [FILE_NAMES[mode]]: names })
    this.#flush()
  }

  setMode(session: string, mode: Mode): void {
    this.#save(session, { isNote: mode === 'note' })
  }

  async #read() {
    const rows = await this.#store.list<[string, Draft]>([DRAFT_ROW, this.#account]).catch(() => [])
    for (const [session, draft] of rows)
      if (!this.#drafts.has(session))
        this.#apply(
          session,
          hasContent(draft) || draft.forward ? draft : { ...draft, envelope: undefined, quoted: undefined },
        )
  }

  #apply(session: string, change: Partial<Draft>) {
    const draft = { ...this.get(session), ...change }
    if (!isReplyStarted(draft)) {
      delete draft.audience
      delete draft.seenSeq
    }
    this.#drafts.set(session, draft)
    this.notify(() => {})
  }

  #save(session: string, change: Partial<Draft>) {
    this.#apply(session, change)
    this.#changed.add(session)
    // A delay would lose the last change in a reload. Changes during a write share the next one.
    if (this.#writesInFlight === 0) this.#flush()
  }

  #flush() {
    const rows = Array.from(this.#changed, session => {
      const draft = this.get(session)
      const key = [DRAFT_ROW, this.#account, session]
      const isEmpty = !isUnsent(draft) && !draft.envelope
      return [key, isEmpty ? undefined : [session, draft]] as const
    })
    this.#changed.clear()
    if (rows.length === 0) return
    this.#writesInFlight++
    const next = () => {
      this.#writesInFlight--
      this.#flush()
    }
    this.#store.write(rows).then(next, next)
  }
}
