// The composer's state. Two invariants keep a note from reaching the customer:
// - Only the agent leaves a note that they chose, focused or wrote in. Sending, an assignment and a close do not.
// - Each send function reads only its own draft and its own uploads. A note is edited in the log, not here.

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { MacroView } from '../../api/types.ts'
import type { Upload } from '../../protocol/state.ts'
import type { ConsoleKey } from '../../ui/console-words.ts'
import { useStore } from '../../ui/store.ts'
import type { Conversation } from '../desk/conversation.ts'
import { FILE_NAMES, type Mode } from '../desk/drafts.ts'
import { type Audience, type Envelope, envelopeOf, envelopeProblem, forAnswer } from '../desk/envelope.ts'
import { isEmailTicket, needsReopening } from '../desk/ownership.ts'
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'
import { useScreen } from '../use-screen.ts'
import { mentionsIn } from './mentions.ts'
import { fillVariables, findUnfilled, valuesOf } from './variables.ts'

/** A message that is being quoted in a reply, or edited. */
export type Target = { kind: 'quote' | 'edit'; item: MessageItem }

/** After a warning has stopped Send, it stays stopped for this long, so that a double click cannot skip the warning. */
const WARNING_MS = 800

export type ComposerState = ReturnType<typeof useComposerState>

/** Call it only once the conversation has loaded: its first call decides which field is shown. */
export function useComposerState(conversation: Conversation) {
  const screen = useScreen()
  const { desk } = screen
  const { drafts } = desk
  const { session } = conversation
  const { claimedSession } = useStore(screen)
  const draft = useDraft(session)
  const lost = {
    reply: useLostFiles(session, 'reply', namesOf(conversation.state.uploads.reply)),
    note: useLostFiles(session, 'note', namesOf(conversation.state.uploads.note)),
  }
  const editKey = `${session}/edit`
  const [edit, setEdit] = useState(drafts.get(editKey).edit)
  const messageAt = (seq: number | undefined) =>
    conversation.state.items.find((each): each is MessageItem => each.seq === seq && 'text' in each)
  const editedItem = edit && messageAt(edit.seq)
  const edited: Target | null = editedItem && !editedItem.isRecalled ? { kind: 'edit', item: editedItem } : null
  const [problem, setProblem] = useState<ConsoleKey | null>(null)
  // Undefined while they load, and null if the mailbox was deleted.
  const [emailDefaults, setEmailDefaults] = useState<Envelope | null>()
  const [customerAddresses, setCustomerAddresses] = useState<readonly string[]>([])
  const [addressAdders] = useState(() => new Set<() => void>())
  const [teammateReply, setTeammateReply] = useState<MessageItem>()
  const [newEmail, setNewEmail] = useState<MessageItem>()
  const [warning] = useState({ atMs: Number.NEGATIVE_INFINITY })
  const envelope = envelopeOf(emailDefaults, draft.envelope)
  const isAddressed = !envelope || !envelopeProblem(envelope)
  const canInvite = screen.can('invite')
  const canAnswer = conversation.isMine || screen.can('reply')
  const canReply = canAnswer || canInvite
  const mergeTarget = conversation.state.view?.state === 'closed' ? desk.tickets.get(session)?.merge_target : null
  const hasReply = draft.reply !== '' || conversation.state.uploads.reply.length > 0
  const [opensAsNote, setOpensAsNote] = useState(!canReply && !hasReply)
  // A ticket's merge can become known after the composer has appeared. A merged chat continues in another session.
  useLayoutEffect(() => {
    if (mergeTarget && !hasReply && isEmailTicket(conversation.state.view)) setOpensAsNote(true)
  }, [mergeTarget])
  const mode: Mode = draft.isNote || (opensAsNote && claimedSession !== session) ? 'note' : 'reply'
  const field: Mode | 'edit' = edited ? 'edit' : mode
  /** A message that was chosen before a change of customer would address the earlier one. */
  const quotedSeq = () => {
    const { quoted } = drafts.get(session)
    return quoted?.address === conversation.state.view?.link?.address ? quoted?.seq : undefined
  }
  const replyTo = quotedSeq()
  const item = messageAt(replyTo)
  const target: Target | null = field === 'reply' && item ? { kind: 'quote', item } : edited
  // After a reload, the message may be older than the loaded events.
  useEffect(() => void (replyTo && !item && conversation.loadBackTo(replyTo)), [replyTo])
  useEffect(() => void (edit && !editedItem && conversation.loadBackTo(edit.seq)), [edit?.seq])
  const canAttach = field === 'note' || (field === 'reply' && canAnswer)
  useEffect(
    () => () => {
      conversation.setTyping(false)
      drafts.resetIfEmpty(session)
    },
    [conversation],
  )

  const endEdit = () => {
    setEdit(undefined)
    drafts.setEdit(editKey, undefined)
  }
  const changeEdit = (change: (text: string) => string) => {
    if (!edit) return
    const next = { seq: edit.seq, text: change((drafts.get(editKey).edit ?? edit).text) }
    setEdit(next)
    drafts.setEdit(editKey, next)
  }
  const setMode = (next: Mode) => {
    endEdit()
    setProblem(null)
    setOpensAsNote(false)
    drafts.setMode(session, next)
  }
  /** Changes the text of the field that was shown when this function was created, even if another is shown by now. */
  const update = (change: (text: string) => string) => {
    if (field === 'edit') changeEdit(change)
    else drafts.setText(session, field, change(drafts.get(session)[field]))
  }

  const uploaded = (of: Mode) =>
    conversation.state.uploads[of].flatMap(({ key, state }) => (state === 'done' ? [key] : []))
  const clear = (of: Mode) => {
    drafts.setText(session, of, '')
    drafts.setFileNames(session, of, [])
  }
  const sendNote = () => {
    const text = drafts.get(session).note.trim()
    if (conversation.sendNote(text, mentionsIn(text, desk.state.people), uploaded('note'))) clear('note')
  }
  const sendEdit = () => {
    const text = edit?.text.trim()
    if (!text || !target?.item.seq || !conversation.isMine) return
    if (text !== target.item.text) conversation.sendAction({ edit: { of: target.item.seq, text } })
    endEdit()
  }
  const sendInvitation = async () => {
    const text = drafts.get(session).reply.trim()
    if (!text) return
    drafts.setText(session, 'reply', '')
    if (!(await desk.invite(session, text))) setProblem('composer.cannot_invite')
  }
  const addTypedAddresses = () => {
    for (const add of addressAdders) add()
  }
  /** Whether the reply may be sent. An email goes only to recipients that are on screen. */
  const checkRecipients = () => {
    addTypedAddresses()
    const { view } = conversation.state
    if (view?.link && view.channel === 'email' && emailDefaults === undefined) {
      setProblem('composer.no_recipients')
      return false
    }
    return !envelopeProblem({ ...emailDefaults, ...drafts.get(session).envelope })
  }
  /** Returns false if the recipients could not be loaded. */
  const followEmails = async (after: number, shown: Audience) => {
    try {
      const { updateRecipients } = await import('../channel/parts.ts')
      if (await updateRecipients(desk, session, after, shown)) drafts.setQuoted(session, undefined)
      return true
    } catch {
      setProblem('composer.no_recipients')
      return false
    }
  }
  /** Stops an email once if a teammate has replied, or an email has arrived, since it was started. */
  const checkNewMessages = (read: number | undefined) => {
    if (performance.now() - warning.atMs < WARNING_MS) return false
    const { head, state } = conversation
    const seen = Math.min(drafts.get(session).seenSeq ?? Number.POSITIVE_INFINITY, read ?? Number.POSITIVE_INFINITY)
    const isNew = (item: TimelineItem): item is MessageItem =>
      item.kind === 'message' && !item.isRecalled && (item.seq ?? 0) > seen
    const messages = isEmailTicket(state.view) ? state.items.filter(isNew) : []
    const reply = messages.find(({ agent }) => agent !== null && agent !== desk.state.me.agent)
    const email = messages.find(({ from }) => from === 'visitor')
    setTeammateReply(reply)
    setNewEmail(email)
    if (!reply && !email) return true
    warning.atMs = performance.now()
    // Send keeps stopping until the recipients are current.
    const awaitsRecipients = email && emailDefaults
    drafts.setSeenSeq(session, awaitsRecipients ? seen : head)
    if (awaitsRecipients)
      void followEmails(seen, emailDefaults).then(isDone => isDone && drafts.setSeenSeq(session, head))
    return false
  }
  /** `read` is the last event that was on screen at the click. */
  const sendReply = (thenResolve: boolean, read: number | undefined) => {
    if (!checkRecipients() || !checkNewMessages(read)) return
    const changes = drafts.get(session).envelope
    const email = envelopeOf(emailDefaults, changes)
    const text = drafts.get(session).reply.trim()
    const files = uploaded('reply')
    const options = { files, replyTo: quotedSeq(), email }
    if (!conversation.isMine || !conversation.sendMessage(text, options)) return
    clear('reply')
    if (changes) drafts.setEnvelope(session, undefined)
    drafts.setQuoted(session, undefined)
    if (thenResolve) screen.resolveAfterReply(session, email, read)
  }
  /** Takes the queued, snoozed or resolved ticket first, so that the draft stays if another agent was faster. */
  const claimAndSend = async (thenResolve: boolean) => {
    const read = conversation.head
    if (!checkRecipients() || !checkNewMessages(read)) return
    const { reply, audience } = drafts.get(session)
    if (!(await screen.claim(session))) return
    const latest = drafts.get(session)
    if (latest.reply === reply && latest.audience === audience) sendReply(thenResolve, read)
  }

  return {
    mode,
    field,
    text: field === 'edit' ? (edit?.text ?? '') : draft[field],
    target,
    canReply,
    canAnswer,
    canInvite,
    isMerged: Boolean(mergeTarget) || conversation.isClosedByMerge,
    mergeTarget,
    hasReply,
    /** The empty note field is shown only because the conversation was not this agent's, and now it is. */
    isNoteOutdated:
      field === 'note' && conversation.isMine && !draft.isNote && !draft.note && !draft.noteFileNames.length,
    envelope,
    isAddressed,
    addressAdders,
    addTypedAddresses,
    hasEmailFields: emailDefaults !== null,
    setEmailDefaults,
    /** The customer's addresses on an email thread, including linked ones. */
    customerAddresses,
    setCustomerAddresses,
    /** True for a reply or an edit in a conversation that is not this agent's. The text is kept but not sent. */
    isBlocked: field === 'edit' ? !conversation.isMine : field === 'reply' && !canReply,
    uploads: field === 'edit' ? [] : conversation.state.uploads[field],
    canAttach,
    lostFiles: field === 'edit' ? [] : lost[field].names,
    dismissLostFiles: lost[mode].dismiss,
    problem: problem === 'composer.files_missing' && lost[mode].names.length === 0 ? null : problem,
    /** The teammate's reply that has stopped the last send. */
    teammateReply: field === 'reply' && hasReply ? teammateReply : undefined,
    /** The received email that has stopped the last send. */
    newEmail: field === 'reply' && hasReply ? newEmail : undefined,
    setProblem,
    setMode,
    update,
    setText(next: string) {
      if (field === 'note') drafts.setMode(session, 'note')
      else if (field === 'reply') conversation.setTyping(next !== '')
      const { reply, seenSeq } = drafts.get(session)
      update(() => next)
      if (field === 'reply' && (reply === '' || seenSeq === undefined)) drafts.setSeenSeq(session, conversation.head)
    },
    /** Appends to the note and shows it. The reply is kept. */
    addToNote(text: string) {
      drafts.setText(session, 'note', [drafts.get(session).note, text].filter(Boolean).join('\n\n'))
      setMode('note')
    },
    /** With `dropsCc`, a reply by email goes only to the author of the chosen email. */
    selectTarget(next: Target | null, dropsCc = false) {
      if (next) setMode('reply')
      else endEdit()
      if (!next && !edited) drafts.setQuoted(session, undefined)
      if (next?.kind === 'quote') {
        drafts.setQuoted(session, { seq: next.item.seq ?? 0, address: conversation.state.view?.link?.address })
        // The chosen email now decides the default recipients.
        drafts.setAudience(session, undefined)
        drafts.setEnvelope(session, forAnswer(drafts.get(session).envelope, dropsCc))
      }
      if (next?.kind === 'edit') setEdit({ seq: next.item.seq ?? 0, text: next.item.text })
    },
    /** Returns whether files can be attached now, and shows the reason if not. */
    acceptFiles(): boolean {
      setProblem(canAttach ? null : 'composer.files_not_allowed')
      return canAttach
    },
    send(thenResolve = false) {
      setProblem(null)
      if (field !== 'edit' && lost[field].names.length > 0) setProblem('composer.files_missing')
      else if (field === 'note') sendNote()
      else if (field === 'edit') sendEdit()
      else if (canInvite) void sendInvitation()
      else if (conversation.isMine) sendReply(thenResolve, conversation.head)
      else if (canAnswer) void claimAndSend(thenResolve)
    },
    async runMacro(macro: MacroView) {
      if (!checkRecipients()) return
      // The node would refuse a reply with a missing value, so the agent completes it instead.
      const texts = macro.actions.flatMap(action => ('say' in action ? [action.say] : []))
      const reply = fillVariables(texts.join('\n\n'), valuesOf(desk, conversation.state))
      if (findUnfilled(reply)) {
        drafts.setText(session, 'reply', reply)
        return setProblem('composer.macro_not_run')
      }
      const email = emailDefaults ? envelopeOf(emailDefaults, drafts.get(session).envelope) : undefined
      const hasText = texts.length > 0
      const seen = conversation.noticedHead ?? 0
      // The node takes a queued ticket for a macro, but does not reopen a snoozed or resolved one.
      if (hasText && needsReopening(conversation.state.view) && !(await screen.claim(session))) return
      const failure = await desk.replies.runMacro(session, macro, seen, email)
      setProblem(failure)
      if (email && !failure && hasText && !drafts.get(session).reply) drafts.setEnvelope(session, undefined)
      await conversation.refresh()
    },
    /** Sends the reply once the conversation is this agent's again, unless they have changed the text by then. */
    async reopenAndSend() {
      if (lost.reply.names.length > 0) return setProblem('composer.files_missing')
      const read = conversation.head
      if ((await screen.reclaim(session)) && drafts.get(session).reply === draft.reply) sendReply(false, read)
    },
  }
}

export const namesOf = (uploads: readonly Upload[]) => uploads.flatMap(({ name, failure }) => (failure ? [] : [name]))

/** Records the names of a field's files in the draft, and returns those whose files were lost in a reload. */
export function useLostFiles(key: string, mode: Mode, attached: readonly string[]) {
  const { drafts } = useScreen().desk
  const previous = useRef<readonly string[]>([])
  const recorded = drafts.get(key)[FILE_NAMES[mode]]
  const lostFiles = recorded.filter(name => !attached.includes(name) && !previous.current.includes(name))
  useLayoutEffect(() => {
    if (attached.length || previous.current.length) drafts.setFileNames(key, mode, [...lostFiles, ...attached])
    previous.current = attached
  }, [JSON.stringify(attached)])
  return { names: lostFiles, dismiss: () => drafts.setFileNames(key, mode, attached) }
}

export function useDraft(session: string) {
  const { drafts } = useScreen().desk
  const [, setSeen] = useState(drafts.get(session))
  useLayoutEffect(() => drafts.subscribe(() => setSeen(drafts.get(session))), [drafts, session])
  return drafts.get(session)
}
