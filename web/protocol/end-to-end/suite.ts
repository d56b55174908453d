// The primitives of the suite `p256` in docs/reference/end-to-end.md. No other protocol file calls WebCrypto or HPKE.
import { Aes256Gcm, CipherSuite, DhkemP256HkdfSha256, HkdfSha256 } from '@hpke/core'

export type Bytes = Uint8Array<ArrayBuffer>

export const SUITE = 'p256'
const NONCE_BYTES = 12
const POINT_BYTES = 65
const ECDH = { name: 'ECDH', namedCurve: 'P-256' }
const ECDSA = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }

const hpke = () => new CipherSuite({ kem: new DhkemP256HkdfSha256(), kdf: new HkdfSha256(), aead: new Aes256Gcm() })

export const utf8 = (text: string): Bytes => new TextEncoder().encode(text)
export const toBase64 = (bytes: Bytes) => btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''))
export const toHex = (bytes: Bytes) => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join('')
export const fromHex = (hex: string): Bytes =>
  Uint8Array.from(hex.match(/../g) ?? [], pair => Number.parseInt(pair, 16))
export const randomKey = (): Bytes => crypto.getRandomValues(new Uint8Array(32))

export function fromBase64(text: string): Bytes {
  // `atob` skips white space, which would let a replayed message appear to have a different nonce.
  if (/\s/.test(text)) throw new Error('invalid Base64')
  return Uint8Array.from(atob(text), char => char.charCodeAt(0))
}

function concat(...parts: Bytes[]): Bytes {
  const joined = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined
}

/** Encodes a label and its values so that different inputs never produce the same bytes. */
export function fields(label: string, ...values: (string | number | Bytes)[]): Bytes {
  const parts = ['everdesk-e2e-1', SUITE, label, ...values].flatMap(value => {
    const bytes = typeof value === 'object' ? value : utf8(String(value))
    const length = new Uint8Array(4)
    new DataView(length.buffer).setUint32(0, bytes.length)
    return [length, bytes]
  })
  return concat(...parts)
}

export const hash = async (data: Bytes): Promise<Bytes> => new Uint8Array(await crypto.subtle.digest('SHA-256', data))

export const importSecretKey = async (key: Bytes | CryptoKey): Promise<CryptoKey> =>
  key instanceof Uint8Array ? crypto.subtle.importKey('raw', key, 'AES-GCM', false, ['encrypt', 'decrypt']) : key

export async function seal(key: Bytes | CryptoKey, additionalData: Bytes, data: Bytes): Promise<Bytes> {
  const iv = crypto.getRandomValues(new Uint8Array(NONCE_BYTES))
  const sealed = await crypto.subtle.encrypt({ name: 'AES-GCM', iv, additionalData }, await importSecretKey(key), data)
  return concat(iv, new Uint8Array(sealed))
}

export async function open(key: Bytes | CryptoKey, additionalData: Bytes, sealed: Bytes): Promise<Bytes> {
  const cipher = { name: 'AES-GCM', iv: sealed.subarray(0, NONCE_BYTES), additionalData }
  return new Uint8Array(await crypto.subtle.decrypt(cipher, await importSecretKey(key), sealed.subarray(NONCE_BYTES)))
}

export async function wrap(publicKey: Bytes, info: Bytes, secret: Bytes): Promise<Bytes> {
  const { enc, ct } = await hpke().seal({ recipientPublicKey: await importPublicKey(publicKey), info }, secret)
  return concat(new Uint8Array(enc), new Uint8Array(ct))
}

export async function unwrap(recipientKey: CryptoKeyPair, info: Bytes, wrapped: Bytes): Promise<Bytes> {
  const enc = wrapped.slice(0, POINT_BYTES)
  return new Uint8Array(await hpke().open({ recipientKey, enc, info }, wrapped.slice(POINT_BYTES)))
}

export const sign = async (key: CryptoKey, data: Bytes): Promise<Bytes> =>
  new Uint8Array(await crypto.subtle.sign(ECDSA, key, data))

/** Rejects if the signature is invalid. */
export async function verify(publicKey: Bytes, data: Bytes, signature: Bytes): Promise<void> {
  const key = await crypto.subtle.importKey('raw', publicKey, ECDSA, false, ['verify'])
  if (!(await crypto.subtle.verify(ECDSA, key, signature, data))) throw new Error('invalid signature')
}

export interface RawKeyPair {
  secret: Bytes
  publicKey: Bytes
}

/** Scripts can use the private key, but cannot export it. */
export const generateDeviceKeyPair = () => crypto.subtle.generateKey(ECDH, false, ['deriveBits'])

export async function generateRawKeyPair(): Promise<RawKeyPair> {
  const pair = await crypto.subtle.generateKey(ECDH, true, ['deriveBits'])
  const { d = '' } = await crypto.subtle.exportKey('jwk', pair.privateKey)
  return { secret: fromBase64(d.replaceAll('-', '+').replaceAll('_', '/')), publicKey: await exportPublicKey(pair) }
}

export const exportPublicKey = async ({ publicKey }: CryptoKeyPair): Promise<Bytes> =>
  new Uint8Array(await crypto.subtle.exportKey('raw', publicKey))

export const importSigningKey = (pair: RawKeyPair) =>
  crypto.subtle.importKey('jwk', toJwk(pair), ECDSA, false, ['sign'])

export async function importKeyPair(pair: RawKeyPair): Promise<CryptoKeyPair> {
  const privateKey = await crypto.subtle.importKey('jwk', toJwk(pair), ECDH, false, ['deriveBits'])
  return { privateKey, publicKey: await importPublicKey(pair.publicKey) }
}

const importPublicKey = (point: Bytes) => crypto.subtle.importKey('raw', point, ECDH, true, [])

function toJwk({ secret, publicKey }: RawKeyPair): JsonWebKey {
  const encode = (bytes: Bytes) => toBase64(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
  return {
    kty: 'EC',
    crv: 'P-256',
    x: encode(publicKey.slice(1, 33)),
    y: encode(publicKey.slice(33)),
    d: encode(secret),
  }
}
