// The console's cryptography. It is loaded only on sites that have keys.
import type { EndToEndView } from '../../api/types.ts'
import { type Keyring, loadDevice, messageKey, openKeyring } from '../../protocol/end-to-end/device.ts'
import { deviceFingerprint, groupHex } from '../../protocol/end-to-end/site-keys.ts'
import { SUITE } from '../../protocol/end-to-end/suite.ts'
import type { Store } from '../../protocol/store.ts'
import type { DeviceState } from '../desk/encryption.ts'

export { ensureDevice } from '../../protocol/end-to-end/device.ts'
export { decryptMessage, encryptMessage } from '../../protocol/end-to-end/messages.ts'
export { messageKey }

/** Returns this browser's approval status, and the site keys that it can use. */
export async function unlockDevice(store: Store, agent: string, site: EndToEndView): Promise<DeviceState> {
  const none: Keyring = new Map()
  if (!crypto.subtle || site.suite !== SUITE) return { status: 'unsupported', keyring: none }
  const own = await loadDevice(store, agent)
  if (own && own.signingKey !== site.signing_key) return { status: 'changed', keyring: none }
  const listed = site.devices.find(device => device.agent === agent && device.public_key === own?.public_key)
  if (!own || !listed) return { status: 'unregistered', keyring: none }
  // Prevent a rollback: with an older approval, a node could make notes use a key that a removed device still has.
  const highestKey = ['highest-site-key', own.public_key]
  const highest = (await store.get<number>(highestKey)) ?? 0
  const number = listed.approval?.number ?? 0
  const keyring = number < highest ? none : await openKeyring(own, listed.approval, site.keys)
  if (number > highest && keyring.has(number)) await store.write([[highestKey, number]])
  const status = keyring.has(site.keys.at(-1)?.number ?? 0) ? 'approved' : 'waiting'
  return { status, keyring, fingerprint: groupHex(await deviceFingerprint(own.signingKey, own)) }
}
