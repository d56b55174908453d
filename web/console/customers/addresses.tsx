import { useRef, useState } from 'preact/hooks'
import { check, more, pen } from '../../ui/action-icons.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { type Address, canEdit, findOwner, freeAttribute, saveCustomerAddress, saveSessionAddress } from './address.ts'
import { AddressDialog, useAddressWords } from './address-dialog.tsx'
import { type Customer, type CustomerProfile, customerName } from './customer.ts'
import { MergeDialog } from './merge-dialog.tsx'

type OpenDialog = { action: 'add' | 'enter'; address?: Address } | { action: 'edit' | 'remove'; address: Address }

/** A customer's email addresses, each with its origin and whether it gets email. */
export function Addresses({ profile, onChanged }: { profile: CustomerProfile; onChanged(): void }) {
  const t = useAddressWords()
  const { desk } = useScreen()
  const { role } = useDesk().me
  const [dialog, open] = useState<OpenDialog | null>(null)
  const [taken, setTaken] = useState<{ address: string; owner: Customer } | null>(null)
  const addButton = useRef<HTMLButtonElement>(null)
  const root = profile.customer.session
  const save = async (text: string | null) => {
    const owner = text && (await findOwner(desk.api, profile.customer, text))
    // Waits until this dialog has closed.
    if (owner) return void setTimeout(() => setTaken({ address: sanitizeName(text), owner }))
    const stored = dialog?.address?.attribute ? dialog.address : null
    const session = stored?.session ?? root
    const write = session === root ? saveCustomerAddress : saveSessionAddress
    await write(desk.api, session, stored?.attribute ?? freeAttribute(profile), text)
    await desk.conversation(root).refresh()
    onChanged()
    // The row whose menu had the focus is about to disappear. The closing dialog restores the focus first.
    if (stored) setTimeout(() => addButton.current?.focus())
  }
  const close = () => open(null)
  return (
    <section class="addresses" aria-label={t('address.title')}>
      <header>
        <h2>{t('address.title')}</h2>
        {role !== 'viewer' && (
          <button ref={addButton} type="button" class="btn small" onClick={() => open({ action: 'add' })}>
            <Icon path={plus} size={14} />
            {t('address.add')}
          </button>
        )}
      </header>
      {profile.addresses.length === 0 ? (
        <p class="muted">{t('address.none')}</p>
      ) : (
        <ul>
          {profile.addresses.map(address => {
            const isEditable = canEdit(address, profile, role)
            const canEnter = role !== 'viewer' && address.origin === 'typed'
            return (
              <li key={`${address.session} ${address.attribute} ${address.address}`}>
                <Description address={address} />
                {(isEditable || canEnter) && (
                  <MenuButton
                    icon={more}
                    label={t('address.actions', { address: sanitizeName(address.address) })}
                    buttonClass="icon-button small"
                  >
                    {() => (
                      <>
                        {canEnter && (
                          <MenuItem icon={check} onPick={() => open({ action: 'enter', address })}>
                            {t('address.enter')}
                          </MenuItem>
                        )}
                        {isEditable &&
                          (['edit', 'remove'] as const).map(action => (
                            <MenuItem
                              key={action}
                              icon={action === 'edit' ? pen : trash}
                              onPick={() => open({ action, address })}
                            >
                              {t(`address.${action}`)}
                            </MenuItem>
                          ))}
                      </>
                    )}
                  </MenuButton>
                )}
              </li>
            )
          })}
        </ul>
      )}
      {dialog?.action === 'remove' ? (
        <FormDialog
          title={t('address.remove')}
          action={t('address.remove')}
          isDanger
          onSubmit={() => save(null)}
          onClose={close}
        >
          <p>{t('address.remove_warning', { address: sanitizeName(dialog.address.address) })}</p>
        </FormDialog>
      ) : (
        dialog && (
          <AddressDialog
            title={t(`address.${dialog.action}`)}
            address={dialog.address?.address}
            onSave={save}
            onClose={close}
          />
        )
      )}
      {taken && (
        <MergeDialog
          customer={profile.customer}
          other={taken.owner}
          reason={t('address.taken', { address: taken.address, name: customerName(taken.owner, t) })}
          onMerged={onChanged}
          onClose={() => setTaken(null)}
        />
      )}
    </section>
  )
}

function Description({
  address: { address, origin, verified, receives_email, unsubscribed, at_ms },
}: {
  address: Address
}) {
  const t = useAddressWords()
  const isVerified = verified && (origin === 'site' || origin === 'sender')
  const kind = isVerified ? (`${origin}_verified` as const) : origin
  const delivery = unsubscribed ? 'unsubscribed' : receives_email ? 'gets_email' : 'needs_confirmation'
  return (
    <div>
      <p>
        <bdi>{sanitizeName(address)}</bdi>{' '}
        <span class={`tag ${isVerified ? 'ok' : ''} ${receives_email ? '' : 'warn'}`}>{t(`origin.${kind}`)}</span>
      </p>
      <p class="hint">
        {t(`origin.${kind}_hint`)} {t(`address.${delivery}`)}
        {at_ms ? ` · ${timeFormats(t.locale).day(at_ms)}` : ''}
      </p>
    </div>
  )
}
