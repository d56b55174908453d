import { useLayoutEffect, useRef } from 'preact/hooks'
import { down, reply as replyIcon } from '../../ui/action-icons.ts'
import { replyAll } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { type Audience, type Envelope, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import { useChannelWords } from './words.ts'

interface EnvelopeBarProps {
  envelope: Envelope
  /** The recipients of Reply all. */
  everyone: Audience
  /** The recipients whom the agent may not expect. */
  highlighted: readonly string[]
  isOpen: boolean
  onToggle(): void
  onChoose(recipients: Partial<Audience>): void
}

/** The kind of reply, and its recipients in brief. */
export function EnvelopeBar({ envelope, everyone, highlighted, isOpen, onToggle, onChoose }: EnvelopeBarProps) {
  const t = useChannelWords()
  const isAll = envelope.cc.length > 0
  const mode = (
    <>
      <Icon path={isAll ? replyAll : replyIcon} size={14} flips />
      <span class="envelope-mode-name">{t(isAll ? 'email.reply_all' : 'composer.reply')}</span>
    </>
  )
  const summary = shownFields(envelope)
    .map(field => `${t(`email.${field}`)} ${envelope[field].join(', ')}`)
    .join(' · ')
  return (
    <div class="envelope-bar">
      {envelope.to.length > 0 && (isAll || everyone.cc.length > 0) ? (
        <MenuRoot label={t('email.reply_mode')} buttonClass="envelope-mode" button={mode}>
          {() => (
            <>
              <MenuItem icon={replyIcon} onPick={() => onChoose({ cc: [] })}>
                <span class="truncate">{t('email.reply_to_author', { address: envelope.to.join(', ') })}</span>
              </MenuItem>
              <MenuItem icon={replyAll} onPick={() => onChoose(everyone)}>
                {t('email.reply_all')}
              </MenuItem>
            </>
          )}
        </MenuRoot>
      ) : (
        <span class="envelope-mode">{mode}</span>
      )}
      <button type="button" class="envelope-summary" title={summary} aria-expanded={isOpen} onClick={onToggle}>
        <RecipientSummary envelope={envelope} highlighted={highlighted} />
        <Icon path={down} size={14} />
      </button>
    </div>
  )
}

/** Counts Cc and Bcc while the composer is one line, which names only To. */
export function CopyCount({ envelope }: { envelope: Addresses }) {
  const t = useChannelWords()
  const fields = shownFields(envelope).filter(field => field !== 'to')
  if (fields.length === 0) return null
  return (
    <span class="tag copy-count">
      {fields.map(field => `${t(`email.${field}`)} ${envelope[field].length}`).join(' · ')}
    </span>
  )
}

type Addresses = Pick<Envelope, 'to' | 'cc' | 'bcc'>

const shownFields = (envelope: Addresses) =>
  RECIPIENT_FIELDS.filter(field => field === 'to' || envelope[field].length > 0)

/** The addresses of a field that its summary names: the first, and all that are highlighted. */
export const namedAddresses = (addresses: readonly string[], highlighted: readonly string[]) =>
  addresses.filter((address, at) => at === 0 || highlighted.includes(address))

/** Each field names some addresses, and counts the others. If that does not fit, Cc and Bcc are only counted. */
export function RecipientSummary({
  envelope,
  highlighted = [],
}: {
  envelope: Addresses
  highlighted?: readonly string[]
}) {
  const t = useChannelWords()
  const line = useRef<HTMLSpanElement>(null)
  const fit = () => {
    const element = line.current
    element?.removeAttribute('data-compact')
    element?.toggleAttribute('data-compact', element.scrollWidth > element.clientWidth)
  }
  // A new observer reports once before the next paint, so no render forces a layout.
  useLayoutEffect(() => {
    const observer = new ResizeObserver(fit)
    const bar = line.current?.closest('.envelope-bar')
    if (bar) observer.observe(bar)
    return () => observer.disconnect()
  })
  return (
    <span ref={line} class="envelope-recipients">
      {shownFields(envelope).map(field => {
        const named = namedAddresses(envelope[field], highlighted)
        const more = envelope[field].length - named.length
        return (
          <span key={field} class="envelope-field">
            <span class="muted">{t(`email.${field}`)}</span>{' '}
            {named.map(address => (
              <bdi key={address} class={highlighted.includes(address) ? 'truncate tag warn' : 'truncate'}>
                {address}
              </bdi>
            ))}{' '}
            {more > 0 && <span class="tag">+{more}</span>}
            {field !== 'to' && (
              <span class="tag envelope-count" aria-hidden="true">
                {envelope[field].length}
              </span>
            )}
          </span>
        )
      })}
    </span>
  )
}
