// The changes that agents can make to their own sign-in methods. Each needs a confirmation from the node.
import type { Account } from '../../api/account.ts'
import { createPasskey } from '../../api/passkeys.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import { provePasskey } from '../../api/sign-in.ts'
import type { SiteApi } from '../../api/site-api.ts'
import { goToProvider } from '../../api/sso-flow.ts'

export type SignInMethods = SiteResponse<'SignInMethods'>
export type Confirmation = SiteResponse<'Confirmation'>
type RecoveryCodes = SiteResponse<'RecoveryCodes'>

/** `method`: `totp`, `sso` or the ID of a passkey. */
export type Change = { title: string } & (
  | { kind: 'totp' | 'passkey' | 'recovery' | 'sso' }
  | { kind: 'remove'; method: string }
)

interface Context {
  api: SiteApi
  account: Account
  methods: SignInMethods
  confirmed: Confirmation
  /** The form's fields: the `code` of an authenticator app, or the `name` of a passkey. */
  values: Readonly<Record<string, string>>
}

export const hasFactor = ({ totp, passkeys }: SignInMethods) => totp || passkeys.length > 0

/** Sends the form's `password` and `factor`. Without a code, a passkey is the second factor. Rejects like `applyChange`. */
export async function confirmChange(api: SiteApi, methods: SignInMethods, { password, factor }: Context['values']) {
  const ids = methods.passkeys.map(({ id }) => id)
  const proof = factor ? { code: factor } : ids.length > 0 && { passkey: await provePasskey(api.nodes, ids) }
  return api.write<Confirmation>('POST', 'me/sign-in/confirm', { password, ...proof })
}

/** Returns the new recovery codes, if any. Rejects with `ApiError`, or with `DOMException` for a passkey. */
export async function applyChange(change: Change, context: Context): Promise<readonly string[]> {
  const { api, account, methods, confirmed, values } = context
  const { confirmation } = confirmed
  const write = async (method: 'POST' | 'PUT', path: string, body = {}) =>
    (await api.write<RecoveryCodes | undefined>(method, path, { confirmation, ...body }))?.recovery_codes ?? []
  switch (change.kind) {
    case 'totp':
      return write('PUT', 'me/totp', { code: values.code })
    case 'passkey': {
      const existingIds = methods.passkeys.map(({ id }) => id)
      const passkey = await createPasskey(confirmed, `${account.name} (${account.site})`, existingIds)
      return write('POST', 'me/passkeys', { name: values.name, passkey })
    }
    case 'recovery':
      return write('POST', 'me/recovery-codes')
    case 'remove':
      return write('POST', 'me/sign-in/remove', { method: change.method })
    case 'sso':
      goToProvider(await api.write('POST', 'me/sso', { confirmation }), true)
      return []
  }
}
