// Sends an email in a side conversation without leaving its ticket.
// Invariant: a retry after a failure or a reload leaves no second conversation open.
import type { SiteResponse } from '../../api/schemas.ts'
import { ApiError } from '../../protocol/api.ts'
import type { EmailEnvelope } from '../../protocol/frames.ts'
import { randomId } from '../../protocol/outbox.ts'
import type { FileInfo } from '../../protocol/state.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import { hasOwnership, isClaimable } from '../desk/ownership.ts'
import { download, resolveIfEmpty } from './email-drafts.ts'

/** A file that the agent has chosen, or one of a forwarded message. */
export type SideFile = File | FileInfo

export interface SideMessage {
  text: string
  envelope: EmailEnvelope
  files: readonly SideFile[]
  replyTo: number | undefined
}

export type SideOutcome = 'sent' | 'side_not_yours' | 'side_failed' | 'failed_file'

export const forwardDraftKey = (ticket: string) => `${ticket}/forward`

export class SideSender {
  readonly #desk: Desk
  readonly #original: Conversation
  readonly #session: string | undefined

  /** Without a session, a send starts a side conversation, or continues the one in the forward's draft. */
  constructor(desk: Desk, original: Conversation, session: string | undefined) {
    this.#desk = desk
    this.#original = original
    this.#session = session
  }

  /** `clearDraft` runs as the email enters the outbox, so that the device stores both changes in one transaction. */
  async send({ text, envelope, files, replyTo }: SideMessage, clearDraft: () => void): Promise<SideOutcome> {
    const copies = await Promise.all(files.map(file => (file instanceof File ? file : download(file))))
    if (!this.#session && !(await this.#claimOriginal())) return 'side_failed'
    const side = this.#desk.conversation(this.#session ?? (await this.#start(envelope)))
    // The desk forgets a conversation that has no listener.
    const stop = side.subscribe(() => {})
    const keys: string[] = []
    try {
      if (!(await this.#claim(side))) return side.state.view?.state === 'open' ? 'side_not_yours' : 'side_failed'
      // The side draft still has these files, so stored copies would be listed twice after a reload.
      keys.push(...copies.map(file => side.upload('reply', file, false)))
      await whenUploaded(side)
      const uploads = side.state.uploads.reply
      if (uploads.some(({ failure }) => failure)) return 'failed_file'
      if (!side.sendMessage(text, { files: uploads.map(({ key }) => key), replyTo, email: envelope }))
        return 'side_failed'
      clearDraft()
      return 'sent'
    } finally {
      for (const key of keys) side.cancelUpload(key)
      stop()
    }
  }

  /** A forward takes a queued ticket, as a reply does. Returns false if the ticket is still in the queue. */
  async #claimOriginal(): Promise<boolean> {
    const original = this.#original
    const isQueued = () => isClaimable(this.#desk.state.site, original.state.view)
    if (!isQueued()) return true
    // The node refuses this if a teammate was faster. They keep the ticket, which anyone can still forward.
    const isTaken = await this.#desk.take(original.session, (await original.lastConversation()) ?? 0)
    return isTaken || !isQueued()
  }

  async #start({ to: [to] = [], subject }: EmailEnvelope): Promise<string> {
    const { api, drafts } = this.#desk
    const { session: forward_of, state } = this.#original
    const key = forwardDraftKey(forward_of)
    let start = drafts.get(key).forward?.start
    // A side conversation belongs to its first recipient and subject, so a change of either replaces it.
    if (!start || start.to !== to || start.subject !== subject) {
      if (start?.session) await this.#abandon(start.session)
      start = { idempotencyKey: randomId(12), to, subject }
      await drafts.setSideStart(key, start)
    }
    if (start.session) return start.session
    const path = `mailboxes/${encodeURIComponent(state.view?.link?.account ?? '')}/sessions`
    try {
      const body = { to, subject, forward_of }
      const { session } = await api.write<SiteResponse<'NewEmail'>>('POST', path, body, start.idempotencyKey)
      await drafts.setSideStart(key, { ...start, session })
      return session
    } catch (error) {
      // The node would repeat its refusal for this key, even after the cause is fixed.
      if (error instanceof ApiError && !error.isTemporary) await drafts.setSideStart(key, undefined)
      throw error
    }
  }

  async #abandon(session: string): Promise<void> {
    const side = this.#desk.conversation(session)
    const stop = side.subscribe(() => {})
    try {
      await side.refresh()
      resolveIfEmpty(this.#desk, side)
    } finally {
      stop()
    }
  }

  async #claim(side: Conversation): Promise<boolean> {
    await side.refresh()
    const state = side.state.view?.state
    // A reassigned ticket leaves its side conversations with the previous owner, so the new owner takes them here.
    const canTakeOver = this.#original.isMine && hasOwnership(this.#desk.state.site)
    if (side.isMine || (state === 'open' && !canTakeOver)) return side.isMine
    const number = (await side.lastConversation()) ?? 0
    if (state === 'open') await this.#desk.transfer(side.session, { agent: this.#desk.state.me.agent })
    else if (state === 'waiting') await this.#desk.take(side.session, number)
    else await this.#desk.reopen(side.session, number)
    await side.refresh()
    this.#desk.tickets.invalidate(side.session, this.#original.session)
    return side.whenMine()
  }
}

function whenUploaded(side: Conversation): Promise<void> {
  return new Promise(resolve => {
    const check = () => {
      if (side.state.uploads.reply.some(({ state }) => state === 'uploading' || state === 'waiting')) return
      stop()
      resolve()
    }
    const stop = side.subscribe(check)
    check()
  })
}
