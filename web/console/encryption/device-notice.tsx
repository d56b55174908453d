import { useState } from 'preact/hooks'
import { ApiError } from '../../protocol/api.ts'
import { deviceName } from '../../ui/device-name.ts'
import { useStore } from '../../ui/store.ts'
import { useScreen } from '../use-screen.ts'
import './encryption.css'
import { useEncryptionWords } from './words.ts'

/** Guides the agent through the approval of this browser. */
export function DeviceNotice() {
  const t = useEncryptionWords()
  const { encryption } = useScreen().desk
  const { status, fingerprint } = useStore(encryption)
  const [problem, setProblem] = useState<'device.too_many' | 'end.later' | null>(null)
  if (status === 'none' || status === 'approved') return null
  const request = () => {
    setProblem(null)
    encryption
      .requestAccess(deviceName(navigator.userAgent))
      .catch(error => setProblem(error instanceof ApiError && error.status === 409 ? 'device.too_many' : 'end.later'))
  }
  return (
    <div class="banner warn stacked" role="status">
      <p>{t(`device.${status}`)}</p>
      {fingerprint && <code class="device-fingerprint">{fingerprint}</code>}
      {(status === 'unregistered' || status === 'changed') && (
        <button type="button" class="btn small" onClick={request}>
          {t('device.request')}
        </button>
      )}
      {problem && <b>{t(problem)}</b>}
    </div>
  )
}
