import { withWords } from '../../ui/page-words.ts'
import { sanitizeName } from '../../ui/text.ts'
import { addressesEn } from '../../ui/words/addresses-en.ts'
import { addressesZhCN } from '../../ui/words/addresses-zh-CN.ts'
import { normalizeContact, VALUE_BYTES_MAX } from '../visitor/contact.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { InputError } from '../visitor/use-action.ts'
import { type Customer, customerName } from './customer.ts'

export const useAddressWords = withWords(addressesEn, addressesZhCN)

/** The node validates only `email`, and stores any text as `email_2`. */
const ADDRESS = /^[^\s@<>,;]+@[^\s@<>,;]+$/

interface Props {
  title: string
  address?: string | undefined
  onSave(address: string): Promise<unknown>
  onClose(): void
}

/** Asks an agent for a customer's address, which then gets email without a confirmation. */
export function AddressDialog({ title, address, onSave, onClose }: Props) {
  const t = useAddressWords()
  const save = async (data: FormData) => {
    const text = normalizeContact('email', String(data.get('address')))
    if (!ADDRESS.test(text)) throw new InputError('form.invalid_email')
    await onSave(text)
  }
  return (
    <FormDialog title={title} action={t('address.save')} onSubmit={save} onClose={onClose}>
      <label class="field">
        <span>{t('address.label')}</span>
        <input
          class="input"
          name="address"
          inputMode="email"
          required
          maxLength={VALUE_BYTES_MAX}
          autocomplete="off"
          defaultValue={address}
          data-first
        />
      </label>
      <p class="hint">{t('address.hint')}</p>
    </FormDialog>
  )
}

/** An address that an agent has entered, and the other customer who has it. */
export interface TakenAddress {
  address: string
  owner: Customer
}

/** Names the customer to whom an address links another, and saves it after a confirmation. */
export function LinkDialog({ address, owner, onSave, onClose }: TakenAddress & Pick<Props, 'onSave' | 'onClose'>) {
  const t = useAddressWords()
  const name = customerName(owner, t)
  return (
    <FormDialog
      title={t('address.link_title', { name })}
      action={t('address.link')}
      onSubmit={() => onSave(address)}
      onClose={onClose}
    >
      <p>{t('address.link_warning', { address: sanitizeName(address), name })}</p>
    </FormDialog>
  )
}
