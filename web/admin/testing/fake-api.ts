// An in-memory version of the site API routes that the admin pages use, for the states page and for tests.

import { isObject } from '../../api/patch.ts'
import type { Bot, Entry, EntryPage, ReviewGroup } from '../bots/types.ts'
import { removeAt, replaceAt } from '../list.ts'
import { evaluation, newBot, testResult } from './fake-bots.ts'
import { savedAccount } from './fake-channels.ts'
import { entryPage, importResult, similarTo } from './fake-knowledge.ts'
import { report } from './fake-report.ts'
import { initialData } from './initial-data.ts'

type Row = Record<string, unknown>
interface FakeResponse {
  status: number
  body?: unknown
}

/** Lists whose items are written individually, with the field that holds the list and the field that names an item. */
const LISTS: Record<string, readonly [list: string, name: string]> = {
  canned: ['canned', 'shortcut'],
  automations: ['automations', 'name'],
  macros: ['macros', 'name'],
  labels: ['labels', 'label'],
  triggers: ['triggers', 'name'],
  blocklist: ['blocked', 'name'],
  webhooks: ['webhooks', 'name'],
  experiments: ['experiments', 'name'],
  keys: ['keys', 'name'],
  connectors: ['connectors', 'name'],
  'bot-actions': ['actions', 'name'],
  'knowledge-sources': ['sources', 'name'],
}

/** Applies an update like the node does. At the top level a null stays, because many responses have such fields. */
function patched(stored: unknown, body: Row, isNested = false): Row {
  const row: Row = isObject(stored) ? { ...stored } : {}
  for (const [name, value] of Object.entries(body)) {
    if (value === null && isNested) delete row[name]
    else row[name] = isObject(value) && Object.keys(value).length > 0 ? patched(row[name], value, true) : value
  }
  return row
}

export class FakeApi {
  /** The `GET` responses, by path. */
  readonly resources = initialData() as Record<string, Row>
  /** The write requests, oldest first. */
  readonly writeRequests: { method: string; path: string; body: unknown }[] = []
  /** Error responses to writes, by path prefix. */
  readonly writeErrors: Record<string, { status: number; detail: string }> = {}
  #version = 1

  fetch = async (address: string | URL | Request, init: RequestInit = {}): Promise<Response> => {
    const url = new URL(String(address), 'http://node/')
    const path = url.pathname.replace(/^.*\/v1\//, '')
    const method = init.method ?? 'GET'
    await new Promise(resolve => setTimeout(resolve, 1))
    const { status, body } =
      method === 'GET' ? this.#read(path, url.searchParams) : this.#write(method, path, init, url.searchParams)
    const headers = { 'Content-Type': 'application/json', ETag: `"${this.#version}"` }
    return new Response(body === undefined ? null : JSON.stringify(body), { status, headers })
  }

  #read(path: string, query: URLSearchParams): FakeResponse {
    if (path === 'reports/summary') return { status: 200, body: report(query) }
    if (path === 'knowledge') return { status: 200, body: entryPage(this.#entries, query) }
    const entry = path.startsWith('knowledge/')
      ? this.#findEntry(decodeURIComponent(path.slice('knowledge/'.length)))
      : null
    const body = entry ?? this.resources[path] ?? (path.endsWith('/evaluation') && evaluation)
    return body ? { status: 200, body } : { status: 404, body: { detail: 'no such path' } }
  }

  #write(method: string, path: string, init: RequestInit, query: URLSearchParams): FakeResponse {
    const body = typeof init.body === 'string' ? (JSON.parse(init.body) as Row) : {}
    const error = Object.entries(this.writeErrors).find(([start]) => path.startsWith(start))?.[1]
    if (error) return { status: error.status, body: error }
    const tag = new Headers(init.headers).get('If-Match')
    if (tag && tag !== `"${this.#version}"`) return { status: 412 }
    this.#version++
    this.writeRequests.push({ method, path, body })
    const [collection = '', name = '', action = ''] = path.split('/').map(decodeURIComponent)
    if (collection === 'agents') return this.#writePerson(method, name, action, body)
    if (collection === 'bots') return this.#writeBot(method, name, action, body)
    if (collection === 'knowledge') return this.#writeEntry(method, name, body, query.get('rename_to'))
    if (collection === 'reviews') return this.#dismiss(body.ids as string[])
    if (['connectors', 'bot-actions'].includes(collection) && action === 'test')
      return this.#read(path, new URLSearchParams())
    if (collection === 'channel-accounts' && action) return { status: 200, body: { ok: true, error: null } }
    if (collection === 'channel-accounts')
      return this.#change(collection, 'accounts', 'name', method, name, savedAccount(name, body))
    if (collection === 'teams') return this.#change('desk', 'teams', 'team', method, name, body)
    if (collection === 'seats') return this.#change('desk', 'seats', 'agent', method, name, body)
    if (collection === 'attributes')
      return this.#change('attributes', 'attributes', 'name', method, action, { ...body, whose: name })
    if (collection === 'keys' && method === 'POST')
      return {
        ...this.#change('keys', 'keys', 'name', 'PUT', String(body.name), body),
        body: { key: 'key.made-for-you' },
      }
    if (path === 'mail/test') return { status: 200, body: { sent: false, why: 'the server refused the sender' } }
    if (collection === 'identity-keys') return this.#generateKey(method, name)
    const list = LISTS[collection]
    if (list && name) return this.#change(collection, list[0], list[1], method, name, body)
    this.resources[path] = patched(this.resources[path], body)
    return { status: 200, body: this.resources[path] }
  }

  #change(path: string, list: string, key: string, method: string, name: string, body: Row): FakeResponse {
    const resource = this.resources[path] ?? {}
    const rows = (resource[list] ?? []) as Row[]
    const index = rows.findIndex(row => row[key] === name)
    const row = { ...patched(rows[index], body), [key]: name }
    const exists = index >= 0
    const changed = method === 'DELETE' ? removeAt(rows, index) : exists ? replaceAt(rows, index, row) : [...rows, row]
    this.resources[path] = { ...resource, [list]: changed }
    return method === 'DELETE' ? { status: exists ? 204 : 404 } : { status: 200, body: row }
  }

  #writeBot(method: string, name: string, action: string, body: Row): FakeResponse {
    if (action === 'test') return { status: 200, body: testResult(String(body.text)) }
    const bot = (this.resources.bots?.bots as Bot[] | undefined)?.find(each => each.name === name) ?? newBot(name)
    if (action !== 'model') return this.#change('bots', 'bots', 'name', method, name, { ...bot, ...body })
    const model = { ...bot.model, source: method === 'PUT' ? 'file' : 'trained' }
    return this.#change('bots', 'bots', 'name', 'PUT', name, { model })
  }

  get #entries() {
    return this.resources.knowledge?.entries as EntryPage['entries']
  }

  #findEntry(name: string) {
    return this.#entries.find(entry => entry.name.toLowerCase() === name.toLowerCase())
  }

  #writeEntry(method: string, name: string, body: Row, newName: string | null): FakeResponse {
    if (newName) {
      const stored = this.#findEntry(name)
      this.#writeEntry('DELETE', name, {}, null)
      return this.#writeEntry(method, newName, { ...stored, ...body }, null)
    }
    if (method === 'POST') return this.#changeEntries(body)
    if (!name) return { status: 200, body: importResult }
    const response = this.#change('knowledge', 'entries', 'name', method, this.#findEntry(name)?.name ?? name, {
      answered: 0,
      handed_off: 0,
      ...body,
    })
    const saved = response.body as Entry | undefined
    return saved ? { status: 200, body: { ...saved, similar: similarTo(saved, this.#entries) } } : response
  }

  #changeEntries({ names, delete: isDeletion, ...change }: Row): FakeResponse {
    const all = names as string[]
    const changed = all.filter(name => this.#findEntry(name))
    for (const name of changed)
      this.#change('knowledge', 'entries', 'name', isDeletion ? 'DELETE' : 'PUT', name, change)
    return { status: 200, body: { changed, missing: all.filter(name => !changed.includes(name)) } }
  }

  #dismiss(ids: readonly string[]): FakeResponse {
    const groups = this.resources.reviews?.groups as ReviewGroup[]
    this.resources.reviews = { groups: groups.filter(({ questions }) => questions.some(({ id }) => !ids.includes(id))) }
    return { status: 204 }
  }

  #generateKey(method: string, name: string): FakeResponse {
    const { settings = {} } = this.resources
    const others = (settings.identity_keys as string[]).filter(each => each !== name)
    this.resources.settings = { ...settings, identity_keys: method === 'DELETE' ? others : [...others, name] }
    return method === 'DELETE' ? { status: 204 } : { status: 200, body: { name, secret: 'generated-secret' } }
  }

  #writePerson(method: string, agent: string, action: string, body: Row): FakeResponse {
    const people = (this.resources.agents?.agents ?? []) as Row[]
    if (method === 'POST' && !agent) {
      if (people.some(({ name }) => String(name).toLowerCase() === String(body.name).toLowerCase()))
        return { status: 409, body: { detail: `the name ${body.name} is taken` } }
      const created = `a${people.length + 1}`
      this.#change('agents', 'agents', 'agent', 'PUT', created, { role: 'agent', suspended: false, ...body })
      return { status: 200, body: { agent: created } }
    }
    if (action === 'second-factors' || action === 'sign-in') {
      const settings = this.resources['sign-in'] as { with_second_factor: string[] }
      this.resources['sign-in'] = {
        ...settings,
        with_second_factor: settings.with_second_factor.filter(id => id !== agent),
      }
      return { status: 204 }
    }
    if (action === 'link')
      return { status: 200, body: { link: 'invite.made-for-you', until_ms: Date.now() + 3 * 86_400_000 } }
    if (action === 'profile')
      return this.#change('agents', 'agents', 'agent', 'PUT', agent, { display_name: body.name })
    return this.#change('agents', 'agents', 'agent', method, agent, body)
  }
}
