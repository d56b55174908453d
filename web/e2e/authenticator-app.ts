// An authenticator app (TOTP, RFC 6238) with 6 digits and steps of 30 seconds.
import { createHmac } from 'node:crypto'

const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'
const STEP_MS = 30_000

/** `secret` is base32, with or without spaces. Nodes accept the next step's code, so tests need not wait for it. */
export function totpCode(secret: string, stepsAhead = 0): string {
  const bits = [...secret.replaceAll(' ', '')].map(char => BASE32.indexOf(char).toString(2).padStart(5, '0')).join('')
  const key = Uint8Array.from(bits.match(/.{8}/g) ?? [], byte => Number.parseInt(byte, 2))
  const counter = Buffer.alloc(8)
  counter.writeBigUInt64BE(BigInt(Math.floor(Date.now() / STEP_MS) + stepsAhead))
  const mac = createHmac('sha1', key).update(counter).digest()
  return String((mac.readUInt32BE(mac.readUInt8(19) & 15) & 0x7fff_ffff) % 1_000_000).padStart(6, '0')
}
