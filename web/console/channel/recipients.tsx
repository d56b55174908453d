import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { isComposing } from '../../ui/keys.ts'
import { isAddress } from '../desk/envelope.ts'
import { splitAddresses } from './addresses.ts'
import { useChannelWords } from './words.ts'

interface RecipientsProps {
  label: string
  addresses: readonly string[]
  /** The addresses that are new to the thread. */
  highlighted?: readonly string[]
  onChange: (addresses: readonly string[]) => void
  /** Gets a function that adds what was typed, because Safari keeps the focus here when a button is tapped. */
  adders: Set<() => void>
}

/** A list of addresses as chips. Enter, a comma, leaving the field or sending adds what was typed. */
export function Recipients({ label, addresses, highlighted, onChange, adders }: RecipientsProps) {
  const t = useChannelWords()
  const id = useId()
  const field = useRef<HTMLInputElement>(null)
  const add = (input: HTMLInputElement) => {
    const added = splitAddresses(input.value)
    input.value = ''
    if (added.length) onChange([...new Set([...addresses, ...added])])
  }
  useLayoutEffect(() => {
    const addTyped = () => field.current && add(field.current)
    adders.add(addTyped)
    return () => void adders.delete(addTyped)
  })
  return (
    <div class="envelope-row">
      <label for={id}>{label}</label>
      {addresses.map(address => {
        const isInvalid = !isAddress(address)
        return (
          <span key={address} class={`recipient ${isInvalid ? 'is-invalid' : ''}`}>
            <bdi>{address}</bdi>
            {highlighted?.includes(address) && <small>{t('email.new_tag')}</small>}
            {isInvalid && <small title={t('email.invalid_tag_hint')}>{t('email.invalid_tag')}</small>}
            <button
              type="button"
              aria-label={t('email.remove', { address })}
              onClick={() => {
                onChange(addresses.filter(other => other !== address))
                field.current?.focus()
              }}
            >
              <Icon path={close} size={14} />
            </button>
          </span>
        )
      })}
      <input
        id={id}
        ref={field}
        inputMode="email"
        autocomplete="off"
        onBlur={event => add(event.currentTarget)}
        onKeyDown={event => {
          if (isComposing(event) || !['Enter', ',', ';'].includes(event.key)) return
          event.preventDefault()
          add(event.currentTarget)
        }}
      />
    </div>
  )
}
