import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { pen } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { isComposing, isSendKey } from '../../ui/keys.ts'
import { findOwnerForSession } from '../customers/address.ts'
import { LinkDialog, type TakenAddress } from '../customers/address-dialog.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import { type ContactName, INPUT_MODES, normalizeContact, VALUE_BYTES_MAX } from './contact.ts'
import { useAction } from './use-action.ts'
import type { Customer } from './use-customer.ts'
import { useVisitorWords } from './words.ts'

interface Props {
  session: string
  field: ContactName
  value: string | null
  onSaved(customer: Customer): void
  isReadOnly: boolean
  /** How the value is shown. */
  children: ComponentChildren
}

/** A name, email address or phone number that is edited in place. Enter or leaving the field saves, Escape cancels. */
export function ContactField({ session, field, value, onSaved, isReadOnly, children }: Props) {
  const t = useVisitorWords()
  const { desk } = useScreen()
  const canEdit = useDesk().me.role !== 'viewer' && !isReadOnly
  const [isEditing, setEditing] = useState(false)
  const [taken, setTaken] = useState<TakenAddress | null>(null)
  const { run, problem, setProblem } = useAction()
  const control = useRef<HTMLElement | null>(null)
  const isClosing = useRef(false)
  const returnsFocus = useRef(false)
  const setControl = (element: HTMLElement | null) => {
    if (element) control.current = element
  }
  useLayoutEffect(() => {
    if (isEditing || returnsFocus.current) control.current?.focus()
    if (control.current instanceof HTMLInputElement) control.current.select()
    isClosing.current = !isEditing
    returnsFocus.current = false
  }, [isEditing])

  const close = () => {
    // Removing the input blurs it, which must not save.
    isClosing.current = true
    returnsFocus.current = document.activeElement === control.current
    setProblem(null)
    setEditing(false)
  }
  const write = async (text: string) => {
    onSaved(await desk.api.write('PUT', `customers/${session}`, { [field]: text }))
    await desk.conversation(session).refresh()
  }
  const save = async (input: HTMLInputElement) => {
    if (isClosing.current) return
    const text = normalizeContact(field, input.value)
    const writeOrAsk = async () => {
      const owner = field === 'email' && text && (await findOwnerForSession(desk.api, session, text))
      // Waits until the field has closed.
      if (owner) setTimeout(() => setTaken({ address: text, owner }))
      else await write(text)
    }
    if (text === (value ?? '') || (await run(writeOrAsk))) close()
  }

  if (isEditing) {
    return (
      <div class="contact-edit">
        <input
          ref={setControl}
          class="input"
          type="text"
          inputMode={INPUT_MODES[field]}
          aria-label={t(`contact.${field}`)}
          aria-invalid={problem !== null}
          placeholder={t(`contact.${field}`)}
          maxLength={VALUE_BYTES_MAX}
          autocomplete="off"
          dir="auto"
          defaultValue={value ?? ''}
          onBlur={event => document.hasFocus() && void save(event.currentTarget)}
          onKeyDown={event => {
            if (isSendKey(event)) void save(event.currentTarget)
            else if (event.key === 'Escape' && !isComposing(event)) close()
            else return
            event.preventDefault()
          }}
        />
        {problem && (
          <p class="hint error" role="alert">
            {t(problem.text)} {problem.detail}
          </p>
        )}
      </div>
    )
  }
  const edit = { type: 'button', ref: setControl, onClick: () => setEditing(true) } as const
  const dialog = taken && <LinkDialog {...taken} onSave={write} onClose={() => setTaken(null)} />
  if (!value && field !== 'name') {
    return canEdit ? (
      <>
        <button {...edit} class="contact-add muted">
          {t(`contact.add_${field}`)}
        </button>
        {dialog}
      </>
    ) : null
  }
  return (
    <div class="contact">
      {children}
      {canEdit && (
        <button {...edit} class="icon-button" aria-label={t(`contact.edit_${field}`)}>
          <Icon path={pen} size={14} />
        </button>
      )}
      {dialog}
    </div>
  )
}
