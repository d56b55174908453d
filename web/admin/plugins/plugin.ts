// A plug-in's settings, and how they convert to and from the editor's fields.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import { isPublicHttp } from '../../ui/http-warning.tsx'

export type Plugin = SiteResponse<'PluginView'>
export type PluginList = SiteResponse<'PluginList'>
/** The schema has a plain string for `hook`. */
type PluginError = Override<SiteResponse<'PluginError'>, { hook: 'event' | 'question' | 'filter' }>
export type PluginStatus = Override<SiteResponse<'PluginStatus'>, { errors: readonly PluginError[] }>

/** A setting or a secret. The API never returns the value of a saved secret. */
export interface Pair {
  name: string
  value: string
  isSaved?: boolean
  /** A sample plug-in does not work without this value. */
  isRequired?: boolean
}

const HOUR_S = 3600

export const pluginPath = (name: string) => `plugins/${encodeURIComponent(name)}`

export const parseHosts = (text: string) => text.split(/[\s,，]+/).filter(Boolean)

/** The node saves a host without its scheme, and allows both HTTP and HTTPS for it. */
export const allowsPublicHttp = (hosts: string) =>
  parseHosts(hosts).some(host => isPublicHttp(`http://${host.replace(/^\w+:\/\//, '')}`))

export const draftOf = (plugin: Plugin | null) => ({
  name: plugin?.name ?? '',
  events: (plugin?.events ?? []) as readonly string[],
  filter: plugin?.filter ?? false,
  on_filter_error: plugin?.on_filter_error ?? 'reject',
  hosts: plugin?.hosts.join(', ') ?? '',
  config: Object.entries(plugin?.config ?? {}).map(([name, value]): Pair => ({ name, value })),
  secrets: (plugin?.secrets ?? []).map((name): Pair => ({ name, value: '', isSaved: true })),
  retryHours: String(plugin ? Number((plugin.give_up_s / HOUR_S).toFixed(4)) : 24),
})

export type PluginDraft = ReturnType<typeof draftOf>

/** A saved secret is kept if its field is empty, and deleted if its row was removed. */
export function bodyOf(
  { name: _, hosts, config, secrets, retryHours, ...rest }: PluginDraft,
  saved: readonly string[],
) {
  const entryOf = ({ name, value }: Pair) => [name.trim(), value]
  const removed = saved.filter(name => !secrets.some(secret => secret.name === name))
  return {
    ...rest,
    hosts: parseHosts(hosts),
    config: Object.fromEntries(config.map(entryOf)),
    secrets: Object.fromEntries([
      ...removed.map(name => [name, null]),
      ...secrets.filter(({ value }) => value).map(entryOf),
    ]),
    give_up_s: Math.round(Number(retryHours) * HOUR_S),
  }
}
