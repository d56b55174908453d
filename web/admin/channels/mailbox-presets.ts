// The servers and sign-in methods of the common mail providers.
import type { Account, Draft } from './platforms.ts'

/** The values of the field `oauth`, and `password` for none. */
export type Method = 'password' | 'google' | 'microsoft' | 'microsoft_app'

interface Preset {
  fields: { imap_server: string; smtp_server: string; trusted_authserv: string }
  /** The first one is the default. */
  methods: readonly [Method, ...Method[]]
}

const preset = (
  imap_server: string,
  smtp_server: string,
  methods?: Preset['methods'],
  trusted_authserv = '',
): Preset => ({
  fields: { imap_server, smtp_server, trusted_authserv },
  methods: methods ?? ['password'],
})

export const PRESETS = {
  gmail: preset('imap.gmail.com', 'smtp.gmail.com', ['password', 'google'], 'mx.google.com'),
  microsoft: preset('outlook.office365.com', 'smtp.office365.com:587', ['microsoft', 'microsoft_app'], 'topmost'),
  qq: preset('imap.qq.com', 'smtp.qq.com'),
  netease: preset('imap.163.com', 'smtp.163.com'),
  aliyun: preset('imap.qiye.aliyun.com', 'smtp.qiye.aliyun.com'),
  other: preset('', '', ['password', 'google', 'microsoft', 'microsoft_app']),
}
export type Provider = keyof typeof PRESETS
export const PROVIDERS = Object.keys(PRESETS) as Provider[]

type Fields = Draft['fields']

export const methodOf = (fields: Fields) => (fields.oauth || 'password') as Method

/** A mailbox belongs to a provider only if it has that provider's servers and one of its methods. */
export function providerOf(fields: Fields): Provider {
  const matches = ({ fields: { imap_server, smtp_server }, methods }: Preset) =>
    imap_server === fields.imap_server && smtp_server === fields.smtp_server && methods.includes(methodOf(fields))
  return PROVIDERS.find(provider => matches(PRESETS[provider])) ?? 'other'
}

/** Empties the credentials of the other methods, which deletes them on the node. */
export function withMethod(fields: Fields, method: Method): Fields {
  if (method === methodOf(fields)) return fields
  const unused = { password: '', tenant: '', client_id: '', client_secret: '' }
  return { ...fields, ...unused, oauth: method === 'password' ? '' : method }
}

export function withProvider(fields: Fields, provider: Provider): Fields {
  const { methods, fields: servers } = PRESETS[provider]
  return provider === 'other' ? fields : withMethod({ ...fields, ...servers }, methods[0])
}

export const isAuthorized = (account: Account) => account.secrets.includes('refresh_token')

/** Whether a mailbox that is on waits for an admin to sign in at its provider. */
export const needsSignIn = (account: Account) => account.on && Boolean(account.authorize_url) && !isAuthorized(account)
