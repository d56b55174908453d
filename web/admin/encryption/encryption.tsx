import { useEffect, useState } from 'preact/hooks'
import type { EndToEndView } from '../../api/types.ts'
import { SUITE } from '../../protocol/end-to-end/suite.ts'
import { Warning } from '../../ui/warning.tsx'
import { Code } from '../components/code.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { Switch } from '../components/form.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { DeviceList } from './devices.tsx'
import { type CheckedKeys, checkKeys, PATH } from './keys.ts'
import { EncryptionSetup, Unlock } from './recovery-code.tsx'
import { SiteKeySection } from './site-key.tsx'
import { useFingerprint } from './use-fingerprint.ts'
import { useEncryptionWords } from './words.ts'
import './encryption.css'

/** The page polls, so that new devices waiting for approval appear without a reload. */
const POLL_MS = 5000

/** End-to-end encryption: its keys, the agents' devices, and its limits. */
export function Encryption() {
  const t = useEncryptionWords()
  const site = useSite()
  const resource = useResource<EndToEndView>(PATH)
  useEffect(() => {
    const timer = setInterval(() => document.hidden || void site.load(PATH), POLL_MS)
    return () => clearInterval(timer)
  }, [site])
  return (
    <>
      <p class="description">{t('encryption.description')}</p>
      <AsyncContent path={PATH} resource={resource}>
        {view => {
          if (site.role !== 'owner') return <p class="description">{t('encryption.only_owners')}</p>
          if (!crypto.subtle || (view.suite ?? SUITE) !== SUITE) return <Warning>{t('encryption.unsupported')}</Warning>
          return view.signing_key ? <Settings view={view} /> : <EncryptionSetup view={view} />
        }}
      </AsyncContent>
      <SectionTitle text={t('encryption.limitations')} />
      <ul class="description encryption-limits">
        {([1, 2, 3, 4, 5, 6] as const).map(n => (
          <li key={n}>{t(`encryption.limitations_${n}`)}</li>
        ))}
      </ul>
      <SectionTitle text={t('encryption.risks')} />
      <ul class="description encryption-limits">
        {([1, 2, 3, 4, 5] as const).map(n => (
          <li key={n}>{t(`encryption.risks_${n}`)}</li>
        ))}
      </ul>
    </>
  )
}

function Settings({ view }: { view: EndToEndView }) {
  const t = useEncryptionWords()
  const site = useSite()
  const fingerprint = useFingerprint()
  const { act, problem } = useAction()
  const [keys, setKeys] = useState<CheckedKeys | null>(null)
  useEffect(() => {
    let isCurrent = true
    void checkKeys(site, view).then(checked => isCurrent && setKeys(checked))
    return () => {
      isCurrent = false
    }
  }, [site, view])
  const setEnabled = async (enabled: boolean) => {
    const question = {
      title: t('encryption.disable_confirm'),
      text: t('encryption.disable_warning'),
      confirmLabel: t('encryption.disable'),
      cancelLabel: t('cancel'),
    }
    if (enabled || (await site.confirm(question))) await act(() => site.write('PUT', PATH, { enabled }))
  }
  if (!keys) return null
  return (
    <>
      {keys.hasChanged && <Warning>{t('encryption.key_changed')}</Warning>}
      <div class="plain-form">
        <Switch
          label={t('encryption.enable')}
          hint={t('encryption.enable_hint')}
          isOn={view.enabled}
          onSwitch={isOn => void setEnabled(isOn)}
        />
        {fingerprint && (
          <div class="field">
            <span>{t('encryption.fingerprint')}</span>
            <Code label={t('encryption.fingerprint')} text={fingerprint} />
            <p class="hint">{t('encryption.fingerprint_hint')}</p>
            <a class="btn small add-button" href="#install">
              {t('encryption.install')}
            </a>
          </div>
        )}
        <ErrorMessage problem={problem} />
      </div>
      {!keys.owner && <Unlock signingKey={view.signing_key ?? ''} />}
      <DeviceList keys={keys} />
      <SiteKeySection keys={keys} />
    </>
  )
}
