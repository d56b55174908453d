import { useState } from 'preact/hooks'
import type { EndToEndView } from '../../api/types.ts'
import { generateOwnerKey, type OwnerKey, recoverOwnerKey } from '../../protocol/end-to-end/owner.ts'
import { saveFile } from '../../ui/save-file.ts'
import { Warning } from '../../ui/warning.tsx'
import { Code } from '../components/code.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { addSiteKey, approveThisBrowser, saveOwnerKey } from './keys.ts'
import { useEncryptionWords } from './words.ts'

/** Generates the signing key. Nothing is sent to the node until the owner has saved the recovery code. */
export function EncryptionSetup({ view }: { view: EndToEndView }) {
  const t = useEncryptionWords()
  const site = useSite()
  const [generated, setGenerated] = useState<{ owner: OwnerKey; recoveryCode: string } | null>(null)
  const create = async (owner: OwnerKey) => {
    await saveOwnerKey(site, owner)
    await addSiteKey(site, owner, view, [])
    await approveThisBrowser(site, owner)
  }
  return (
    <>
      <p>
        <button type="button" class="btn primary" onClick={() => void generateOwnerKey().then(setGenerated)}>
          {t('encryption.set_up')}
        </button>
      </p>
      {generated && (
        <Sheet
          title={t('encryption.recovery_code')}
          submitLabel={t('encryption.create')}
          save={() => create(generated.owner)}
          onClose={() => setGenerated(null)}
        >
          <p>{t('encryption.recovery_code_hint')}</p>
          <Code label={t('encryption.recovery_code')} text={generated.recoveryCode} />
          <p>
            <button
              type="button"
              class="btn small"
              onClick={() =>
                saveFile(`everdesk-${site.account.site}-recovery-code.txt`, `${generated.recoveryCode}\n`, 'text/plain')
              }
            >
              {t('encryption.download')}
            </button>
          </p>
          <Warning>{t('encryption.code_lost')}</Warning>
          <label class="save-row">
            <input type="checkbox" required />
            {t('encryption.code_saved')}
          </label>
        </Sheet>
      )}
    </>
  )
}

/** Restores the signing key in this browser. */
export function Unlock({ signingKey }: { signingKey: string }) {
  const t = useEncryptionWords()
  const site = useSite()
  const [code, setCode] = useState<string | null>(null)
  const [wrongCode, setWrongCode] = useState<string | null>(null)
  const unlock = async () => {
    const owner = await recoverOwnerKey(code ?? '', signingKey)
    if (owner) await saveOwnerKey(site, owner)
    else setWrongCode(code)
    return owner !== null
  }
  return (
    <>
      <p class="description">{t('encryption.locked')}</p>
      <p>
        <button type="button" class="btn primary" onClick={() => setCode('')}>
          {t('encryption.unlock')}
        </button>
      </p>
      {code !== null && (
        <Sheet
          title={t('encryption.unlock')}
          submitLabel={t('encryption.unlock_submit')}
          save={unlock}
          onClose={() => setCode(null)}
        >
          <TextField
            label={t('encryption.recovery_code')}
            error={code === wrongCode ? t('encryption.code_wrong') : undefined}
            required
            spellcheck={false}
            value={code}
            onText={setCode}
          />
        </Sheet>
      )}
    </>
  )
}
