// A site's keys as the API returns them, their fingerprints, and signature verification.
import { fields, fromBase64, hash, toHex, verify } from './suite.ts'

export interface PublicSiteKey {
  number: number
  public_key: string
  signature: string
}

export interface SiteKey extends PublicSiteKey {
  recovery: string
  previous: string
}

export interface Approval {
  number: number
  wrapped: string
  signature: string
}

export interface Device {
  agent: string
  public_key: string
  approval?: Approval | null
}

/** Lowercases a typed fingerprint or recovery code, and removes its spaces and hyphens. */
export const normalizeHex = (text: string) => text.replace(/[\s-]/g, '').toLowerCase()
export const groupHex = (hex: string) => hex.replace(/.{4}(?!$)/g, '$& ')

export const siteFingerprint = async (signingKey: string) =>
  toHex(await hash(fields('site fingerprint', fromBase64(signingKey))))

export async function deviceFingerprint(signingKey: string, { agent, public_key }: Device): Promise<string> {
  const digest = await hash(fields('device fingerprint', fromBase64(signingKey), agent, fromBase64(public_key)))
  return toHex(digest.slice(0, 16))
}

export const secretContext = (number: number) => fields('site secret', number)
export const signedSiteKey = (number: number, publicKey: string) => fields('site key', number, fromBase64(publicKey))
export const signedApproval = ({ agent, public_key }: Device, number: number, wrapped: string) =>
  fields('approval', number, agent, fromBase64(public_key), fromBase64(wrapped))

export const verifySiteKey = (signingKey: string, { number, public_key, signature }: PublicSiteKey) =>
  verify(fromBase64(signingKey), signedSiteKey(number, public_key), fromBase64(signature))

/** The device's approval, if the signing key has signed it. */
export async function validApproval(signingKey: string, device: Device): Promise<Approval | null> {
  if (!device.approval) return null
  const { number, wrapped, signature } = device.approval
  try {
    await verify(fromBase64(signingKey), signedApproval(device, number, wrapped), fromBase64(signature))
    return device.approval
  } catch {
    return null
  }
}
