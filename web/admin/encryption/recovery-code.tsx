import { useState } from 'preact/hooks'
import type { EndToEndView } from '../../api/types.ts'
import { generateOwnerKey, type OwnerKey, recoverOwnerKey } from '../../protocol/end-to-end/owner.ts'
import { saveFile } from '../../ui/save-file.ts'
import { Code } from '../components/code.tsx'
import { TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { Warning } from '../components/warning.tsx'
import { useSite } from '../site/use-site.ts'
import { addSiteKey, approveThisBrowser, saveOwnerKey } from './keys.ts'
import { useEncryptionWords } from './words.ts'

/** Generates the signing key. The node gets nothing until the owner has saved the recovery code. */
export function SetUp({ view }: { view: EndToEndView }) {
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
        <button type="button" class="btn main" onClick={() => void generateOwnerKey().then(setGenerated)}>
          {t('crypt.set_up')}
        </button>
      </p>
      {generated && (
        <Sheet
          title={t('crypt.code')}
          submitLabel={t('crypt.create')}
          save={() => create(generated.owner)}
          onClose={() => setGenerated(null)}
        >
          <p>{t('crypt.code_why')}</p>
          <Code label={t('crypt.code')} text={generated.recoveryCode} />
          <p>
            <button
              type="button"
              class="btn small"
              onClick={() =>
                saveFile(`everdesk-${site.account.site}-recovery-code.txt`, `${generated.recoveryCode}\n`, 'text/plain')
              }
            >
              {t('crypt.download')}
            </button>
          </p>
          <Warning>{t('crypt.code_lost')}</Warning>
          <label class="save-row">
            <input type="checkbox" required />
            {t('crypt.code_saved')}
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
      <p class="about">{t('crypt.locked')}</p>
      <p>
        <button type="button" class="btn main" onClick={() => setCode('')}>
          {t('crypt.unlock')}
        </button>
      </p>
      {code !== null && (
        <Sheet title={t('crypt.unlock')} submitLabel={t('crypt.unlock_go')} save={unlock} onClose={() => setCode(null)}>
          <TextField
            label={t('crypt.code')}
            error={code === wrongCode ? t('crypt.code_wrong') : undefined}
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
