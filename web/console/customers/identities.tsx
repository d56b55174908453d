import type { ComponentChildren } from 'preact'
import { useRef } from 'preact/hooks'
import { sanitizeName } from '../../ui/text.ts'
import { channelName } from '../list/chips.ts'
import { useScreen } from '../use-screen.ts'
import { ProblemAlert } from '../visitor/form-dialog.tsx'
import { useIsSupervisor } from '../visitor/profile.tsx'
import { useAction } from '../visitor/use-action.ts'
import { type Customer, type CustomerProfile, customerName } from './customer.ts'
import { useCustomerWords } from './words.ts'

interface Props {
  profile: CustomerProfile
  onChanged(): void
  /** Opens the search for another customer to link. */
  onFind(): void
}

/** The sessions that make up a customer, and other customers who may be the same person. */
export function Identities({ profile: { customer, identities, suggestions }, onChanged, onFind }: Props) {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const canLink = useIsSupervisor()
  const { run, problem } = useAction()
  const heading = useRef<HTMLHeadingElement>(null)
  const button = (action: 'link' | 'unlink', other: Customer) => {
    const write = async () => {
      const path = `customers/${other.session}/parent`
      await (action === 'link' ? api.write('PUT', path, { parent: customer.session }) : api.write('DELETE', path))
      // The button is about to disappear.
      heading.current?.focus()
      onChanged()
    }
    const label = t(`identity.${action}_name`, { name: customerName(other, t) })
    return (
      canLink && (
        <button type="button" class="btn small" aria-label={label} onClick={() => void run(write)}>
          {t(`identity.${action}`)}
        </button>
      )
    )
  }
  return (
    <section class="identities" aria-label={t('identity.title')}>
      <h3 ref={heading} tabIndex={-1}>
        {t('identity.title')}
        {canLink && (
          <button type="button" class="muted" onClick={onFind}>
            {t('identity.find')}
          </button>
        )}
      </h3>
      <ul>
        {identities.map(({ details, source, link }) => {
          const origin = source === 'channel' ? channelName(details.channel, t) : t(`identity.source_${source}`)
          const note = link ? `${origin} · ${t(`identity.link_${link}`)}` : origin
          return (
            <Identity key={details.session} details={details} note={note}>
              {link && link !== 'merge' && button('unlink', details)}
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
                {button('link', other)}
              </Identity>
            ))}
          </ul>
        </>
      )}
      <ProblemAlert problem={problem} />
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
