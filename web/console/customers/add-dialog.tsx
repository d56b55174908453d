import { useScreen } from '../use-screen.ts'
import { CONTACT_FIELDS, INPUT_MODES, normalizeContact, VALUE_BYTES_MAX } from '../visitor/contact.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { InputError } from '../visitor/use-action.ts'
import type { Customer } from './customer.ts'
import { useCustomerWords } from './words.ts'

export function AddDialog({ onAdded, onClose }: { onAdded: (session: string) => void; onClose: () => void }) {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const add = async (data: FormData) => {
    const body = Object.fromEntries(CONTACT_FIELDS.map(name => [name, normalizeContact(name, String(data.get(name)))]))
    if (!body.email && !body.phone) throw new InputError('contact.required')
    onAdded((await api.write<Customer>('POST', 'customers', body)).session)
  }
  return (
    <FormDialog title={t('customers.add')} action={t('customers.add')} onSubmit={add} onClose={onClose}>
      {CONTACT_FIELDS.map(field => (
        <label key={field} class="field">
          <span>{t(`contact.${field}`)}</span>
          <input
            class="input"
            name={field}
            inputMode={INPUT_MODES[field]}
            maxLength={VALUE_BYTES_MAX}
            autocomplete="off"
            dir="auto"
            data-first
          />
        </label>
      ))}
      <p class="hint">{t('customers.add_hint')}</p>
    </FormDialog>
  )
}
