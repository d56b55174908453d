// Creates site keys and approves devices with the owner's signing key.
import {
  type Approval,
  type Device,
  groupHex,
  normalizeHex,
  type SiteKey,
  secretContext,
  signedApproval,
  signedSiteKey,
} from './site-keys.ts'
import {
  fields,
  fromBase64,
  fromHex,
  generateRawKeyPair,
  hash,
  importSecretKey,
  importSigningKey,
  open,
  type RawKeyPair,
  seal,
  sign,
  toBase64,
  toHex,
  verify,
  wrap,
} from './suite.ts'

/** The owner's keys. They can be stored in IndexedDB, and scripts cannot derive the recovery code from them. */
export interface OwnerKey {
  signingKey: string
  privateKey: CryptoKey
  recoveryKey: CryptoKey
}

export async function generateOwnerKey(): Promise<{ owner: OwnerKey; recoveryCode: string }> {
  const pair = await generateRawKeyPair()
  return { owner: await importOwnerKey(pair), recoveryCode: groupHex(toHex(pair.secret)) }
}

/** Null if the code does not belong to this signing key. */
export async function recoverOwnerKey(code: string, signingKey: string): Promise<OwnerKey | null> {
  const hex = normalizeHex(code)
  if (!/^[0-9a-f]{64}$/.test(hex)) return null
  return importOwnerKey({ secret: fromHex(hex), publicKey: fromBase64(signingKey) }).catch(() => null)
}

/** Creates the key after `newest`, or the site's first key. */
export async function createSiteKey(owner: OwnerKey, newest?: SiteKey): Promise<SiteKey> {
  const { secret, publicKey } = await generateRawKeyPair()
  const number = (newest?.number ?? 0) + 1
  const public_key = toBase64(publicKey)
  const previousKey = await hash(fields('previous key', secret))
  return {
    number,
    public_key,
    signature: toBase64(await sign(owner.privateKey, signedSiteKey(number, public_key))),
    recovery: toBase64(await seal(owner.recoveryKey, secretContext(number), secret)),
    previous: newest
      ? toBase64(await seal(previousKey, secretContext(newest.number), await secretOf(owner, newest)))
      : '',
  }
}

export async function createApproval(owner: OwnerKey, key: SiteKey, device: Device): Promise<Approval> {
  const { number } = key
  const wrapped = toBase64(await wrap(fromBase64(device.public_key), secretContext(number), await secretOf(owner, key)))
  return { number, wrapped, signature: toBase64(await sign(owner.privateKey, signedApproval(device, number, wrapped))) }
}

const secretOf = (owner: OwnerKey, { number, recovery }: SiteKey) =>
  open(owner.recoveryKey, secretContext(number), fromBase64(recovery))

async function importOwnerKey(pair: RawKeyPair): Promise<OwnerKey> {
  const privateKey = await importSigningKey(pair)
  // WebCrypto is not required to check that the imported private and public keys match.
  const probe = fields('key check')
  await verify(pair.publicKey, probe, await sign(privateKey, probe))
  const recoveryKey = await importSecretKey(await hash(fields('recovery key', pair.secret)))
  return { signingKey: toBase64(pair.publicKey), privateKey, recoveryKey }
}
