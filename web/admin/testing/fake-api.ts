// A site's API in memory, as far as the administration uses it: for the page of states and for tests.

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

/** Lists whose entries are written one by one: how the list and the name of an entry are called. */
const LISTS: Record<string, readonly [list: string, name: string]> = {
  canned: ['canned', 'shortcut'],
  macros: ['macros', 'name'],
  labels: ['labels', 'label'],
  triggers: ['triggers', 'name'],
  blocklist: ['blocked', 'name'],
  webhooks: ['webhooks', 'name'],
  experiments: ['experiments', 'name'],
  keys: ['keys', 'name'],
  connectors: ['connectors', 'name'],
}

export class FakeApi {
  /** By path, as `GET` answers. */
  readonly resources = initialData() as Record<string, Row>
  /** What was written, oldest first. */
  readonly written: { method: string; path: string; body: unknown }[] = []
  /** Answers to writes, instead of the usual ones, by the beginning of their path. */
  readonly refusals: Record<string, { status: number; detail: string }> = {}
  #version = 1

  fetch = async (address: string | URL | Request, init: RequestInit = {}): Promise<Response> => {
    const url = new URL(String(address), 'http://node/')
    const path = url.pathname.replace(/^.*\/v1\//, '')
    const method = init.method ?? 'GET'
    await new Promise(resolve => setTimeout(resolve, 1))
    const { status, body } = method === 'GET' ? this.#read(path, url.searchParams) : this.#write(method, path, init)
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

  #write(method: string, path: string, init: RequestInit): FakeResponse {
    const body = typeof init.body === 'string' ? (JSON.parse(init.body) as Row) : {}
    const refusal = Object.entries(this.refusals).find(([start]) => path.startsWith(start))?.[1]
    if (refusal) return { status: refusal.status, body: refusal }
    const tag = new Headers(init.headers).get('If-Match')
    if (tag && tag !== `"${this.#version}"`) return { status: 412 }
    this.#version++
    this.written.push({ method, path, body })
    const [first = '', name = '', what = ''] = path.split('/').map(decodeURIComponent)
    if (first === 'agents') return this.#writePerson(method, name, what, body)
    if (first === 'bots') return this.#writeBot(method, name, what, body)
    if (first === 'knowledge') return this.#writeEntry(method, name, body)
    if (first === 'reviews') return this.#dismiss(body.ids as string[])
    if (first === 'connectors' && what === 'test') return this.#read(path, new URLSearchParams())
    if (first === 'channel-accounts' && what === 'test') return { status: 200, body: { ok: true, error: null } }
    if (first === 'channel-accounts')
      return this.#change(first, 'accounts', 'name', method, name, savedAccount(name, body))
    if (first === 'teams') return this.#change('desk', 'teams', 'team', method, name, body)
    if (first === 'seats') return this.#change('desk', 'seats', 'agent', method, name, body)
    if (first === 'attributes')
      return this.#change('attributes', 'attributes', 'name', method, what, { ...body, whose: name })
    if (first === 'keys' && method === 'POST')
      return {
        ...this.#change('keys', 'keys', 'name', 'PUT', String(body.name), body),
        body: { key: 'key.made-for-you' },
      }
    if (path === 'mail/test') return { status: 200, body: { sent: false, why: 'the server refused the sender' } }
    if (first === 'identity-keys') return this.#generateKey(method, name)
    const list = LISTS[first]
    if (list && name) return this.#change(first, list[0], list[1], method, name, body)
    this.resources[path] = { ...this.resources[path], ...body }
    return { status: 200, body: this.resources[path] }
  }

  #change(path: string, list: string, key: string, method: string, name: string, body: Row): FakeResponse {
    const known = this.resources[path] ?? {}
    const rows = (known[list] ?? []) as Row[]
    const at = rows.findIndex(row => row[key] === name)
    const row = { ...rows[at], ...body, [key]: name }
    const isThere = at >= 0
    const changed = method === 'DELETE' ? removeAt(rows, at) : isThere ? replaceAt(rows, at, row) : [...rows, row]
    this.resources[path] = { ...known, [list]: changed }
    return method === 'DELETE' ? { status: isThere ? 204 : 404 } : { status: 200, body: row }
  }

  #writeBot(method: string, name: string, what: string, body: Row): FakeResponse {
    if (what === 'test') return { status: 200, body: testResult(String(body.text)) }
    const bot = (this.resources.bots?.bots as Bot[] | undefined)?.find(each => each.name === name) ?? newBot(name)
    if (what !== 'model') return this.#change('bots', 'bots', 'name', method, name, { ...bot, ...body })
    const model = { ...bot.model, source: method === 'PUT' ? 'file' : 'trained' }
    return this.#change('bots', 'bots', 'name', 'PUT', name, { model })
  }

  get #entries() {
    return this.resources.knowledge?.entries as EntryPage['entries']
  }

  #findEntry(name: string) {
    return this.#entries.find(entry => entry.name.toLowerCase() === name.toLowerCase())
  }

  #writeEntry(method: string, name: string, body: Row): FakeResponse {
    if (!name) return { status: 200, body: importResult }
    const response = this.#change('knowledge', 'entries', 'name', method, this.#findEntry(name)?.name ?? name, {
      answered: 0,
      handed_off: 0,
      ...body,
    })
    const saved = response.body as Entry | undefined
    return saved ? { status: 200, body: { ...saved, similar: similarTo(saved, this.#entries) } } : response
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
    return method === 'DELETE' ? { status: 204 } : { status: 200, body: { name, secret: 'drawn-for-you' } }
  }

  #writePerson(method: string, agent: string, what: string, body: Row): FakeResponse {
    const people = (this.resources.agents?.agents ?? []) as Row[]
    if (method === 'POST' && !agent) {
      if (people.some(({ name }) => String(name).toLowerCase() === String(body.name).toLowerCase()))
        return { status: 409, body: { detail: `the name ${body.name} is taken` } }
      const made = `a${people.length + 1}`
      this.#change('agents', 'agents', 'agent', 'PUT', made, { role: 'agent', suspended: false, ...body })
      return { status: 200, body: { agent: made } }
    }
    if (what === 'second-factors') {
      const settings = this.resources['sign-in'] as { with_second_factor: string[] }
      this.resources['sign-in'] = {
        ...settings,
        with_second_factor: settings.with_second_factor.filter(id => id !== agent),
      }
      return { status: 204 }
    }
    if (what === 'link')
      return { status: 200, body: { link: 'invite.made-for-you', until_ms: Date.now() + 3 * 86_400_000 } }
    if (what === 'profile') return this.#change('agents', 'agents', 'agent', 'PUT', agent, { display_name: body.name })
    return this.#change('agents', 'agents', 'agent', method, agent, body)
  }
}
