// Converts between the browser's WebAuthn API and the site API, which takes all bytes as base64url.
import type { SiteResponse, SiteSchema } from './schemas.ts'

/** ES256, Ed25519 and RS256. */
const ALGORITHMS = [-7, -8, -257]
const IP_ADDRESS = /^([\d.]+|\[.*\])$/

/** Passkeys need a secure context and a domain name. */
export const canUsePasskeys = () => 'PublicKeyCredential' in window && !IP_ADDRESS.test(location.hostname)

/** `name` is the account's name in the browser's list of passkeys. Rejects with `DOMException`. */
export async function createPasskey(
  { passkey_challenge, passkey_user }: SiteResponse<'Confirmation'>,
  name: string,
  existingIds: readonly string[],
): Promise<SiteSchema<'PasskeyRegistration'>> {
  const credential = (await navigator.credentials.create({
    publicKey: {
      challenge: decode(passkey_challenge),
      rp: { name: 'Everdesk' },
      user: { id: decode(passkey_user), name, displayName: name },
      pubKeyCredParams: ALGORITHMS.map(alg => ({ type: 'public-key', alg })),
      authenticatorSelection: { residentKey: 'preferred', userVerification: 'preferred' },
      attestation: 'none',
      excludeCredentials: existingIds.map(descriptorOf),
    },
  })) as PublicKeyCredential
  const response = credential.response as AuthenticatorAttestationResponse
  // Firefox has supported this method only since version 119.
  const publicKey = response.getPublicKey?.()
  if (!publicKey) throw new DOMException('the browser returned no public key', 'NotSupportedError')
  return {
    id: credential.id,
    client_data: encode(response.clientDataJSON),
    authenticator_data: encode(response.getAuthenticatorData()),
    public_key: encode(publicKey),
  }
}

/** Without `ids`, the user chooses a passkey and must unlock it. Rejects with `DOMException`. */
export async function getPasskey(challenge: string, ids?: readonly string[]): Promise<SiteSchema<'PasskeyAssertion'>> {
  const credential = (await navigator.credentials.get({
    publicKey: {
      challenge: decode(challenge),
      allowCredentials: ids?.map(descriptorOf) ?? [],
      userVerification: ids ? 'discouraged' : 'required',
    },
  })) as PublicKeyCredential
  const response = credential.response as AuthenticatorAssertionResponse
  return {
    id: credential.id,
    client_data: encode(response.clientDataJSON),
    authenticator_data: encode(response.authenticatorData),
    signature: encode(response.signature),
    user_handle: response.userHandle && encode(response.userHandle),
  }
}

const descriptorOf = (id: string): PublicKeyCredentialDescriptor => ({ type: 'public-key', id: decode(id) })

const decode = (text: string) =>
  Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), char => char.charCodeAt(0))

const encode = (bytes: ArrayBuffer) =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '')
