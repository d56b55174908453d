import { withWords } from '../../ui/page-words.ts'
import { addressesEn } from '../../ui/words/addresses-en.ts'
import { addressesZhCN } from '../../ui/words/addresses-zh-CN.ts'
import { normalizeContact, VALUE_BYTES_MAX } from '../visitor/contact.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { InputError } from '../visitor/use-action.ts'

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
