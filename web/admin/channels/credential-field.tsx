import { CopyButton } from '../components/code.tsx'
import { TextField } from '../components/form.tsx'
import type { Field } from './platforms.ts'
import { useChannelWords } from './words.ts'

interface CredentialFieldProps {
  field: Field
  value: string | undefined
  /** The node has a secret for this field. */
  isStored: boolean
  /** The server address has changed, so the stored secret must be entered again. */
  isOutdated: boolean
  /** Says what happens if an optional field is empty. */
  optionalHint?: string | undefined
  onChange: (value: string | undefined) => void
}

export function CredentialField({ field, value, isStored, isOutdated, optionalHint, onChange }: CredentialFieldProps) {
  const t = useChannelWords()
  const { isSecret, isOptional, generate, format } = field
  const name = t(`credential.${field.name}`)
  const isKept = isStored && value === undefined
  const keptHint = isOutdated ? 'channel_account.reenter_secret' : 'channel_account.secret_saved'
  const hint = isKept
    ? keptHint
    : field.name === 'open_kfid'
      ? 'channel_account.kfid_hint'
      : generate && value
        ? 'channel_account.copy_now'
        : isOptional && 'channel_account.optional'
  return (
    <div class="credential">
      <TextField
        label={name}
        hint={(hint === 'channel_account.optional' && optionalHint) || (hint && t(hint))}
        error={format && value?.trim() && !format[0].test(value.trim()) ? t(format[1]) : undefined}
        type={isSecret && !generate ? 'password' : 'text'}
        // Keeps browsers from filling in the admin's own password.
        {...(isSecret && { autocomplete: 'new-password' })}
        required={isKept ? isOutdated : !isOptional}
        receivesSecrets={field.name === 'url'}
        maxBytes={1024}
        value={value ?? ''}
        onText={text => onChange(isSecret ? text || undefined : text)}
      />
      <p class="channel-buttons">
        {generate && value && <CopyButton text={value} label={t('channel_account.copy', { name })} />}
        {generate && (
          <button type="button" class="btn ghost small" onClick={() => onChange(generate())}>
            {t('channel_account.generate', { name })}
          </button>
        )}
        {isKept && isOptional && (
          <button type="button" class="btn ghost small" onClick={() => onChange('')}>
            {t('channel_account.clear', { name })}
          </button>
        )}
      </p>
    </div>
  )
}
