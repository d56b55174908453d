// An agent's device key, and the site keys that its approval unlocks. The console and the admin pages share the key.
import type { Encrypted } from '../frames.ts'
import type { Store } from '../store.ts'
import { withLock } from '../with-lock.ts'
import { type Approval, type SiteKey, secretContext, validApproval } from './site-keys.ts'
import {
  type Bytes,
  exportPublicKey,
  fields,
  fromBase64,
  generateDeviceKeyPair,
  hash,
  importKeyPair,
  open,
  type RawKeyPair,
  toBase64,
  unwrap,
} from './suite.ts'

export interface OwnDevice {
  agent: string
  public_key: string
  pair: CryptoKeyPair
  /** The site's signing key at the time of registration. Only approvals signed with this key are accepted. */
  signingKey: string
}

/** The site's key pairs, indexed by key number. */
export type Keyring = ReadonlyMap<number, RawKeyPair>

export const loadDevice = (store: Store, agent: string) => store.get<OwnDevice>(['device-key', agent])

/** Returns this browser's key for the signing key, and generates one if there is none. */
export function ensureDevice(store: Store, agent: string, signingKey: string): Promise<OwnDevice> {
  return withLock('device-key', async () => {
    const stored = await loadDevice(store, agent)
    if (stored?.signingKey === signingKey) return stored
    const pair = await generateDeviceKeyPair()
    const device = { agent, public_key: toBase64(await exportPublicKey(pair)), pair, signingKey }
    await store.write([[['device-key', agent], device]])
    return device
  })
}

/** The approved key and all earlier ones. Empty without a valid approval. */
export async function openKeyring(
  device: OwnDevice,
  offered: Approval | null | undefined,
  keys: readonly SiteKey[],
): Promise<Keyring> {
  const keyring = new Map<number, RawKeyPair>()
  const approval = await validApproval(device.signingKey, { ...device, approval: offered })
  if (!approval) return keyring
  let secret = await unwrap(device.pair, secretContext(approval.number), fromBase64(approval.wrapped))
  for (let number = approval.number; number > 0; number--) {
    const key = keys.find(each => each.number === number)
    if (!key) break
    keyring.set(number, { secret, publicKey: fromBase64(key.public_key) })
    if (number > 1)
      secret = await open(
        await hash(fields('previous key', secret)),
        secretContext(number - 1),
        fromBase64(key.previous),
      )
  }
  return keyring
}

/** The key of a message or a note. Rejects if the keyring cannot open it. */
export async function messageKey(
  keyring: Keyring,
  session: string,
  { key, wrapped = '', note }: Omit<Encrypted, 'data'>,
): Promise<Bytes> {
  const pair = keyring.get(key)
  if (!pair) throw new Error(`this device does not have site key ${key}`)
  if (note) return hash(fields('note key', pair.secret, session))
  return unwrap(await importKeyPair(pair), fields('conversation key', key, session), fromBase64(wrapped))
}
