import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { FILES_MAX, TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { clip, down, file as fileIcon, pen, reply } from '../../ui/action-icons.ts'
import { eyeOff, pass, replyAll } from '../../ui/console-icons.ts'
import { autosize, handleFormatKey } from '../../ui/format/text-field.ts'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { hasCommandKey, isComposing, isSendKey, keyLabels } from '../../ui/keys.ts'
import { shortName } from '../../ui/names.ts'
import { byteLength, fileSize } from '../../ui/sizes.ts'
import { useStore } from '../../ui/store.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useFiles } from '../../ui/use-files.ts'
import { Uploads } from '../conversation/uploads.tsx'
import { namesOf, useDraft, useLostFiles } from '../conversation/use-composer-state.ts'
import type { Conversation } from '../desk/conversation.ts'
import { isReplyStarted } from '../desk/drafts.ts'
import { envelopeProblem, hasRecipient, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import { isClaimable } from '../desk/ownership.ts'
import { KeyHint } from '../key-hint.tsx'
import type { ComposerHandle, SideEmail } from '../screen.ts'
import { useScreen } from '../use-screen.ts'
import { ATTACHED_BYTES_MAX, SUBJECT_MAX } from './email-fields.tsx'
import { RecipientSummary } from './envelope-bar.tsx'
import { Recipients } from './recipients.tsx'
import { pasteScreenshot, withoutMarker } from './screenshots.ts'
import { forwardDraftKey, type SideFile, type SideOutcome, SideSender } from './side-sender.ts'
import { useForward } from './use-forward.ts'
import { useChannelWords } from './words.ts'

type Problem = Exclude<SideOutcome, 'sent'> | ReturnType<typeof envelopeProblem> | 'too_long' | 'too_many_files'

const sizeOf = (file: SideFile) => (file instanceof File ? file.size : file.bytes)

interface SideComposerProps {
  /** The ticket that is open. */
  conversation: Conversation
  /** Its customer. */
  name: string
  side: SideEmail
}

/** The editor for a forward, or for a reply in a side conversation. It never reads the ticket's own draft. */
export function SideComposer({ conversation, name, side }: SideComposerProps) {
  const t = useChannelWords()
  const screen = useScreen()
  const { desk } = screen
  const { drafts } = desk
  const session = 'session' in side ? side.session : undefined
  const key = session ?? forwardDraftKey(conversation.session)
  const draft = useDraft(key)
  const target = desk.conversation(session ?? conversation.session)
  const targetState = useStore(target)
  const forward = useForward(conversation, key, 'forwards' in side ? side.forwards : [])
  const field = useRef<HTMLTextAreaElement>(null)
  const frame = useRef<HTMLDivElement>(null)
  const subjectId = useId()
  const [sender] = useState(() => new SideSender(desk, conversation, session))
  const [adders] = useState(() => new Set<() => void>())
  const [problem, setProblem] = useState<Problem>(null)
  const [isSending, setSending] = useState(false)
  const [, rerender] = useState(0)
  const subject = 'subject' in side ? `Fwd: ${side.subject}`.trim() : ''
  const readEnvelope = () => {
    const { audience, envelope } = drafts.get(key)
    return { to: [], cc: [], bcc: [], ...audience, ...envelope, subject: envelope?.subject?.trim() || subject }
  }
  const envelope = readEnvelope()
  const [isOpen, setOpen] = useState(envelope.to.length === 0)
  const change = (part: object) => {
    setProblem(null)
    drafts.setEnvelope(key, { ...drafts.get(key).envelope, ...part })
  }
  // These are uploaded when the draft is sent, because a forward has no session before that.
  const ownFiles = drafts.files.list(key, 'side')
  useLayoutEffect(() => drafts.files.subscribe(() => rerender(count => count + 1)), [drafts])
  const lost = useLostFiles(key, 'reply', [
    ...ownFiles.map(({ name }) => name),
    ...namesOf(session ? targetState.uploads.reply : []),
  ])
  const attach = (file: File) => {
    drafts.files.add(key, 'side', file)
    setProblem(null)
    return file.name
  }
  const picker = useFiles({ upload: attach }, [])
  const files: SideFile[] = [...forward.files, ...ownFiles.map(({ file }) => file)]
  const remove = (file: SideFile) => {
    setProblem(null)
    if (file instanceof File) drafts.files.remove(ownFiles.find(own => own.file === file)?.id ?? '')
    else forward.removeFile(file.id)
    drafts.setText(key, 'reply', withoutMarker(draft.reply, file.name))
    field.current?.focus()
  }
  // Undo puts the files of an email back into its session.
  const uploads = session && !isSending ? targetState.uploads.reply : []
  // The forwarded text is part of the draft once the agent edits it.
  const isEdited = draft.reply.includes(t('email.forwarded'))
  const quoted = isEdited ? '' : forward.text
  const text = [draft.reply.trim(), quoted].filter(Boolean).join('\n\n')
  const isEmpty = text === '' && files.length + uploads.length === 0
  const canSend = quoted !== null && !isSending && !isEmpty && lost.names.length === 0

  const leave = () => {
    screen.wantsFocus = screen.state.side === side
    if (screen.state.side === side) screen.writeSide(null)
  }
  const clearDraft = () => {
    for (const { id } of drafts.files.list(key, 'side')) drafts.files.remove(id)
    drafts.setText(key, 'reply', '')
    drafts.setFileNames(key, 'reply', [])
    drafts.setEnvelope(key, undefined)
    drafts.setForward(key, undefined)
  }
  const send = async () => {
    if (!canSend) return
    for (const add of adders) add()
    const shown = readEnvelope()
    const tooMany = files.length + uploads.length > FILES_MAX ? 'too_many_files' : null
    const found = envelopeProblem(shown) ?? (byteLength(text) > TEXT_BYTES_MAX ? 'too_long' : tooMany)
    setProblem(found)
    if (found) return setOpen(true)
    setSending(true)
    const message = { text, envelope: shown, files, replyTo: 'session' in side ? side.replyTo : undefined }
    const outcome = await sender.send(message, clearDraft).catch(() => 'side_failed' as const)
    setSending(false)
    if (outcome !== 'sent') return setProblem(outcome)
    if (screen.state.side === side) screen.writeSide(null)
  }
  useHandle(() => field.current?.focus())
  useLayoutEffect(() => autosize(field.current), [draft.reply])
  useLayoutEffect(() => {
    // A forward that returns with its ticket must not catch the keys that move through the list.
    if (side !== draft.forward?.open || screen.wantsFocus)
      (isOpen ? frame.current?.querySelector('input') : field.current)?.focus()
    screen.wantsFocus = false
  }, [])
  useOpenForward(conversation.session, key, side, isSending)

  const mode = !session ? 'email.forward' : envelope.cc.length > 0 ? 'email.reply_all' : 'composer.reply'
  const hint = isClaimable(desk.state.site, conversation.state.view) ? 'composer.assigns_to_you' : 'email.forward_hint'
  const label = session
    ? t('composer.reply_placeholder', { name: envelope.to.join(', ') })
    : t('email.forward_placeholder')
  return (
    <div ref={frame} class="email-composer side-composer" aria-busy={isSending} {...picker.drop}>
      <div class="envelope">
        <div class="envelope-bar">
          <span class="envelope-mode">
            <Icon path={!session ? pass : envelope.cc.length > 0 ? replyAll : reply} size={14} flips />
            <span class="envelope-mode-name">{t(mode)}</span>
          </span>
          <button type="button" class="envelope-summary" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            <RecipientSummary envelope={envelope} />
            <Icon path={down} size={14} />
          </button>
        </div>
        <button type="button" class="switch-mode" aria-label={t('email.close_side')} onClick={leave}>
          <Icon path={close} size={14} />
        </button>
        {isOpen && (
          <div class="envelope-fields" inert={isSending}>
            {RECIPIENT_FIELDS.map(each => (
              <Recipients
                key={each}
                label={t(`email.${each}`)}
                addresses={envelope[each]}
                adders={adders}
                onChange={addresses => change({ [each]: addresses })}
              />
            ))}
            {!session && (
              <div class="envelope-row">
                <label for={subjectId}>{t('email.subject')}</label>
                <input
                  id={subjectId}
                  dir="auto"
                  autocomplete="off"
                  maxLength={SUBJECT_MAX}
                  value={draft.envelope?.subject ?? subject}
                  placeholder={subject}
                  onInput={event => change({ subject: event.currentTarget.value })}
                />
              </div>
            )}
            {forward.messages.length > 1 && !isEdited && <ForwardChoice forward={forward} />}
          </div>
        )}
        <div class="envelope-notices" aria-live="polite">
          {problem && (
            <p class="envelope-notice has-error" role="alert">
              {t(`email.${problem}`, { n: FILES_MAX })}
            </p>
          )}
          {lost.names.length > 0 && (
            <p class="envelope-notice has-error" role="alert">
              <span>{t('composer.lost_files', { names: lost.names.map(sanitizeName).join(', ') })}</span>
              <button type="button" class="envelope-action" onClick={lost.dismiss}>
                {t('composer.dismiss')}
              </button>
            </p>
          )}
          {files.reduce((sum, file) => sum + sizeOf(file), 0) > ATTACHED_BYTES_MAX && (
            <p class="envelope-hint">{t('email.as_links')}</p>
          )}
        </div>
      </div>
      <form
        class="composer"
        onSubmit={event => {
          event.preventDefault()
          void send()
        }}
      >
        <textarea
          ref={field}
          rows={1}
          dir="auto"
          aria-label={label}
          placeholder={label}
          readOnly={isSending}
          onFocus={() => envelopeProblem(readEnvelope()) || setOpen(false)}
          value={draft.reply}
          onInput={event => drafts.setText(key, 'reply', event.currentTarget.value)}
          onPaste={event => {
            const screenshot = pasteScreenshot(
              event,
              [...files, ...uploads].map(each => each.name),
            )
            if (screenshot) attach(screenshot)
            else picker.paste(event)
          }}
          onKeyDown={event => {
            if (isComposing(event)) return
            if (isSendKey(event) && hasCommandKey(event)) void send()
            else if (!handleFormatKey(event, true)) return
            event.preventDefault()
            event.stopPropagation()
          }}
        />
        {quoted && (
          // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard
          <section class="forwarded-text" dir="auto" aria-label={t('email.messages')} tabIndex={0}>
            {quoted.replace(`${t('email.forwarded')}\n`, '')}
          </section>
        )}
        <Uploads uploads={uploads} conversation={target} />
        <FileList files={files} onRemove={remove} />
        {picker.isTooMany && <p class="hint error">{t('file.many', { n: FILES_MAX })}</p>}
        <div class="tools">
          <button type="button" class="icon-button small" aria-label={t('file.add')} onClick={() => picker.pick()}>
            <Icon path={clip} size={16} />
          </button>
          {quoted && (
            <button
              type="button"
              class="icon-button small"
              aria-label={t('email.edit_forwarded')}
              title={t('email.edit_forwarded')}
              onClick={() => {
                drafts.setText(key, 'reply', `${draft.reply.trim()}\n\n${quoted}`)
                field.current?.focus()
              }}
            >
              <Icon path={pen} size={16} />
            </button>
          )}
          <span class="spacer hint truncate">{!session && <span class="wide-only">{t(hint)}</span>}</span>
          {!hasRecipient(envelope, conversation.state.view?.link?.address) && (
            <span class="tag info">
              <Icon path={eyeOff} size={14} />
              <span class="truncate">{t('email.without', { name: shortName(name) })}</span>
            </span>
          )}
          <button type="submit" class="btn small primary" aria-disabled={!canSend}>
            {t('composer.send')} <KeyHint of={`${keyLabels('ctrl')[0]} ↵`} />
          </button>
        </div>
      </form>
    </div>
  )
}

/** Records that a forward is open, so that it returns after a reload, or after a look at another conversation. */
function useOpenForward(ticket: string, key: string, side: SideEmail, isSending: boolean) {
  const screen = useScreen()
  const { drafts } = screen.desk
  const isBusy = useRef(false)
  isBusy.current = isSending
  useLayoutEffect(() => {
    if ('session' in side) return
    drafts.setForward(key, { ...drafts.get(key).forward, open: side })
    return () => {
      const draft = drafts.get(key)
      const isClosed = screen.state.activeSession === ticket || isBusy.current
      // A forward is discarded only if it has no text, recipients or files of its own.
      if (!isReplyStarted(draft)) drafts.setForward(key, undefined)
      else if (isClosed) drafts.setForward(key, { ...draft.forward, open: undefined })
    }
  }, [])
}

/** Whatever is meant for the ticket's own composer, such as a note or a reply to the customer, brings that back. */
function useHandle(focus: () => void) {
  const screen = useScreen()
  useLayoutEffect(() => {
    const handOver = (action: (composer: ComposerHandle) => void) => {
      screen.writeSide(null)
      setTimeout(() => screen.composer && action(screen.composer))
    }
    screen.composer = {
      focus: mode => (mode ? handOver(composer => composer.focus(mode)) : focus()),
      quote: (item, dropsCc) => handOver(composer => composer.quote(item, dropsCc)),
      edit: item => handOver(composer => composer.edit(item)),
      canAssist: () => false,
      assist() {},
      acceptFiles: () => false,
    }
    return () => {
      screen.composer = null
    }
  }, [])
}

function ForwardChoice({ forward }: { forward: ReturnType<typeof useForward> }) {
  const t = useChannelWords()
  return (
    <details class="forwarded">
      <summary>{`${t('email.messages')} (${forward.keys.length})`}</summary>
      {forward.messages.map(({ key, text, files }) => (
        <label key={key}>
          <input type="checkbox" checked={forward.keys.includes(key)} onChange={() => forward.toggle(key)} />
          <span class="truncate" dir="auto">
            {[...files.map(({ name }) => name), text.slice(0, 200)].filter(Boolean).join(' · ')}
          </span>
        </label>
      ))}
    </details>
  )
}

function FileList({ files, onRemove }: { files: readonly SideFile[]; onRemove: (file: SideFile) => void }) {
  const t = useChannelWords()
  if (files.length === 0) return null
  return (
    <ul class="uploads">
      {files.map((file, at) => {
        const name = sanitizeName(file.name)
        return (
          <li key={at}>
            <Icon path={fileIcon} size={16} />
            <span class="upload-info">
              <span class="truncate" dir="auto">
                {name}
              </span>
              <small>{fileSize(sizeOf(file), t.locale)}</small>
            </span>
            <button
              type="button"
              class="icon-button small"
              aria-label={t('file.remove', { name })}
              onClick={() => onRemove(file)}
            >
              <Icon path={close} size={14} />
            </button>
          </li>
        )
      })}
    </ul>
  )
}
