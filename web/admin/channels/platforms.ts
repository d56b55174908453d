// The fields of each platform's accounts, as in extensions/channels/src/platforms/.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import type { Platform } from '../../ui/channels.ts'
import type { adminChannelsEn } from '../../ui/words/admin-channels-en.ts'

/** The schema also allows `web` and `app`, which have no accounts. */
export type Account = Override<SiteResponse<'ChannelAccount'>, { platform: Platform }>
export type Accounts = Override<SiteResponse<'ChannelAccounts'>, { accounts: readonly Account[] }>

export const ACCOUNTS_PATH = 'channel-accounts'
export const accountPath = (name: string) => `${ACCOUNTS_PATH}/${encodeURIComponent(name)}`

type FieldName<Key = keyof typeof adminChannelsEn> = Key extends `credential.${infer Name}` ? Name : never

export interface Field {
  name: FieldName
  isSecret?: boolean
  isOptional?: boolean
  /** Generates a random value. Only set for secrets that the admin chooses, not those that the platform issues. */
  generate?: () => string
  /** The format that the node requires, and the error for other values. */
  format?: readonly [RegExp, 'channel_account.digits' | 'channel_account.aes_key' | 'channel_account.email']
}

const randomBytes = (count: number) => crypto.getRandomValues(new Uint8Array(count))
/** WeChat accepts only letters and digits. */
const randomText = (length: number) => Array.from(randomBytes(length), byte => (byte % 32).toString(32)).join('')
const signingSecret = () => `whsec_${btoa(String.fromCharCode(...randomBytes(32)))}`

const secret = (name: FieldName): Field => ({ name, isSecret: true })
const generated = (name: FieldName, length: number): Field => ({ ...secret(name), generate: () => randomText(length) })
const digits = (name: FieldName): Field => ({ name, format: [/^\d+$/, 'channel_account.digits'] })
export const ADDRESS_FIELD: Field = { name: 'address', format: [/^[^\s@<>,;]+@[^\s@<>,;]+$/, 'channel_account.email'] }
const aesKey: Field = { ...generated('aes_key', 43), format: [/^[A-Za-z0-9+/]{43}$/, 'channel_account.aes_key'] }
const optional = (field: Field): Field => ({ ...field, isOptional: true })

export const FIELDS: Readonly<Record<Platform, readonly Field[]>> = {
  wechat: [{ name: 'app_id' }, secret('app_secret'), generated('token', 32), optional(aesKey)],
  wecom: [{ name: 'corp_id' }, secret('corp_secret'), generated('token', 32), aesKey, optional({ name: 'open_kfid' })],
  feishu: [{ name: 'app_id' }, secret('app_secret'), secret('verification_token'), optional(secret('encrypt_key'))],
  telegram: [secret('bot_token')],
  whatsapp: [
    digits('phone_number_id'),
    optional(digits('waba_id')),
    secret('access_token'),
    secret('app_secret'),
    generated('verify_token', 32),
    optional({ name: 'template_name' }),
    optional({ name: 'template_language' }),
  ],
  email: [
    ADDRESS_FIELD,
    optional({ name: 'imap_server' }),
    optional({ name: 'smtp_server' }),
    optional({ name: 'username' }),
    optional(secret('password')),
    optional({ name: 'tenant' }),
    optional({ name: 'client_id' }),
    optional(secret('client_secret')),
    optional({ name: 'trusted_authserv' }),
  ],
  api: [{ name: 'url' }, { ...secret('secret'), generate: signingSecret }],
}

/** The body of a request that saves an account. A secret that is absent is kept, and an empty one is removed. */
export type Draft = Pick<
  Account,
  | 'platform'
  | 'on'
  | 'base_url'
  | 'use_proxy'
  | 'handoff_text'
  | 'away_text'
  | 'rating_text'
  | 'display_name'
  | 'welcome_text'
  | 'menu'
> & {
  fields: Readonly<Record<string, string | undefined>>
}

/** Optional secrets are not generated, because they turn on a feature such as encryption. */
export function newDraft(platform: Platform): Draft {
  const fields = Object.fromEntries(
    FIELDS[platform].map(({ name, generate, isOptional }) => [name, isOptional ? undefined : generate?.()]),
  )
  return {
    platform,
    on: true,
    base_url: '',
    use_proxy: false,
    handoff_text: '',
    away_text: '',
    display_name: '',
    welcome_text: '',
    menu: [],
    rating_text: '',
    fields,
  }
}

export function draftOf(account: Account): Draft {
  const {
    platform,
    on,
    base_url,
    use_proxy,
    handoff_text,
    away_text,
    rating_text,
    display_name,
    welcome_text,
    menu,
    fields,
  } = account
  return {
    platform,
    on,
    base_url,
    use_proxy,
    handoff_text,
    away_text,
    rating_text,
    display_name,
    welcome_text,
    menu,
    fields,
  }
}

/** If the server address changes, all secrets must be re-entered: the node never sends stored ones to a new server. */
export function changesServer(draft: Draft, saved: Account): boolean {
  const servers = ({ base_url, fields }: Draft) =>
    [base_url, fields.imap_server, fields.smtp_server, fields.oauth].map(server => server?.trim() ?? '').join(' ')
  return servers(draft) !== servers(saved)
}

/** The mailboxes at which a rule cannot answer a new sender: they verify nobody, and allow no acknowledgment. */
export const mailboxesWithoutAutoReplies = (accounts: readonly Account[]) =>
  accounts.filter(
    ({ platform, on, fields }) =>
      platform === 'email' && on && !fields.trusted_authserv && fields.acknowledgment !== 'on',
  )

export const titleOf = ({ display_name, name }: Account) => display_name || name

/**
 * The name of a new account, which becomes part of its callback URL. Rules refer to it, so letters that it cannot have
 * become a hash. Otherwise a removed account's rules would pass to the next account with a Chinese name.
 */
export function nameFor({ display_name, platform }: Draft, taken: readonly string[]): string {
  const plain = display_name.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase()
  const words = plain.match(/[a-z0-9]+/g)?.join('-') ?? platform
  const others = plain.match(/(?![a-z])\p{L}/gu) ?? []
  const hash = others.reduce((sum, letter) => (sum * 31 + (letter.codePointAt(0) ?? 0)) % 36 ** 5, 0)
  const base = others.length > 0 ? `${words.slice(0, 50)}-${hash.toString(36)}` : words.slice(0, 56)
  let name = base
  for (let number = 2; taken.some(other => other.toLowerCase() === name); number++) name = `${base}-${number}`
  return name
}

/** The body that saves a draft. It has only the fields and newer settings that changed: the node keeps the rest. */
export function bodyOf(draft: Draft, name: string, saved: Account | null): Partial<Draft> {
  const { display_name, welcome_text, menu, fields, ...body } = draft
  const before = saved ?? { ...newDraft(draft.platform), display_name: name }
  return {
    ...body,
    fields: Object.fromEntries(Object.entries(fields).filter(([key, value]) => value !== saved?.fields[key])),
    ...(display_name !== before.display_name && { display_name }),
    ...(welcome_text !== before.welcome_text && { welcome_text }),
    ...(JSON.stringify(menu) !== JSON.stringify(before.menu) && { menu }),
  }
}

/** Names an account uniquely, for the buttons of its row. */
export const listName = ({ name, display_name }: Account) => (display_name ? `${display_name} (${name})` : name)
