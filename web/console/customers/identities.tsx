import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { sanitizeName } from '../../ui/text.ts'
import { channelName } from '../list/chips.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { FormDialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { useAction } from '../visitor/use-action.ts'
import { type Customer, type CustomerProfile, customerName } from './customer.ts'
import { useCustomerWords } from './words.ts'

interface Props {
  profile: CustomerProfile
  onUnlinked(): void
  /** Opens the dialog that merges this customer with a suggested one. */
  onMerge(other: Customer): void
}

/** The sessions that make up a customer, and other customers who may be the same person. */
export function Identities({ profile: { customer, identities, suggestions }, onUnlinked, onMerge }: Props) {
  const t = useCustomerWords()
  const { desk } = useScreen()
  const canLink = useDesk().me.role !== 'viewer'
  const { run, problem } = useAction()
  const [signIn, confirmSignIn] = useState<Customer | null>(null)
  const heading = useRef<HTMLHeadingElement>(null)
  const unlink = async ({ session }: Customer) => {
    await desk.api.write('DELETE', `customers/${session}/parent`)
    await Promise.all([session, customer.session].map(each => desk.conversation(each).refresh()))
    // The button is about to disappear.
    heading.current?.focus()
    onUnlinked()
  }
  const button = (action: 'link' | 'unlink', other: Customer, onClick: () => void) => {
    const label = t(`identity.${action}_name`, { name: customerName(other, t) })
    return (
      canLink && (
        <button type="button" class="btn small" aria-label={label} onClick={onClick}>
          {t(action === 'link' ? 'merge.submit' : 'identity.unlink')}
        </button>
      )
    )
  }
  return (
    <section class="identities" aria-label={t('identity.title')}>
      <h3 ref={heading} tabIndex={-1}>
        {t('identity.title')}
      </h3>
      <ul>
        {identities.map(({ details, source, link }) => {
          const origin = source === 'channel' ? channelName(details.channel, t) : t(`identity.source_${source}`)
          const note = link ? `${origin} · ${t(`identity.link_${link}`)}` : origin
          return (
            <Identity key={details.session} details={details} note={note}>
              {link &&
                button('unlink', details, () =>
                  link === 'merge' ? confirmSignIn(details) : void run(() => unlink(details)),
                )}
            </Identity>
          )
        })}
      </ul>
      {suggestions.length > 0 && (
        <>
          <h3>{t('identity.suggestions')}</h3>
          <p class="hint">{t('identity.suggestions_hint')}</p>
          <ul>
            {suggestions.map(other => (
              <Identity key={other.session} details={other} note={channelName(other.channel, t)} isOther>
                {button('link', other, () => onMerge(other))}
              </Identity>
            ))}
          </ul>
        </>
      )}
      <ProblemAlert problem={problem} />
      {signIn && (
        <FormDialog
          title={t('identity.unlink_name', { name: customerName(signIn, t) })}
          action={t('identity.unlink')}
          isDanger
          onSubmit={() => unlink(signIn)}
          onClose={() => confirmSignIn(null)}
        >
          <p>{t('identity.unlink_sign_in')}</p>
        </FormDialog>
      )}
    </section>
  )
}

function Identity(props: { details: Customer; note: string; isOther?: boolean; children: ComponentChildren }) {
  const { details, note, isOther, children } = props
  const name = customerName(details, useCustomerWords())
  const contact = [details.email, details.phone].filter(value => value && value !== name).join(' · ')
  return (
    <li>
      <div>
        <p dir="auto">{isOther ? <a href={`#customers/${details.session}`}>{name}</a> : name}</p>
        {contact && <p class="muted">{sanitizeName(contact)}</p>}
        <p class="hint">{note}</p>
      </div>
      {children}
    </li>
  )
}
