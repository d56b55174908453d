// Tests the module that was built from echo.ts. Usage: node echo.mjs MODULE
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

const module = new WebAssembly.Module(readFileSync(process.argv[2]))

function call(input) {
  const { memory, alloc, handle } = new WebAssembly.Instance(module).exports
  const bytes = Buffer.from(JSON.stringify(input))
  const pointer = alloc(bytes.length)
  bytes.copy(Buffer.from(memory.buffer), pointer)
  const output = handle(pointer, bytes.length)
  return JSON.parse(Buffer.from(memory.buffer, Number(output >> 32n), Number(output & 0xffffffffn)))
}

const parse = (text) => call({ hook: 'filter', message: { text } }).state

function reference(text) {
  try {
    return JSON.parse(text, (_, value) => (typeof value === 'string' ? value.toWellFormed() : value))
  } catch {
    return null
  }
}

// The parser agrees with JSON.parse on a document, its prefixes, and changes to each of its characters.
const sample = String.raw` {"a": [0,-1.5e+3,2E-2,true,false,null,{},[]],"":"中\"\\\/\n\u0000\uD83d\ude00","b":1,"b":2}`
for (let at = 0; at <= sample.length; at++) {
  const changed = ['', ...'",:0\\]\n'].map((other) => sample.slice(0, at) + other + sample.slice(at + 1))
  for (const text of [sample.slice(0, at), ...changed]) assert.deepEqual(parse(text), reference(text), text)
}
assert.equal(parse('['.repeat(100_000)), null)

const output = call({
  hook: 'event',
  id: 's-1',
  event: { from: { kind: 'agent' }, text: '📦' },
  session: {
    labels: ['vip'],
    identity: { user: 'u17', name: null, email: 'mia@home.example' },
    visitor_attributes: { plan: 'free' },
    conversation_attributes: { email: 'bob@other.example' },
    attributes: { plan: 'pro' },
  },
  secrets: { key: 'K' },
  responses: [{ status: 200, body: '{"id":9007199254740993}', error: null }],
  state: [60, true],
})
const headers = { 'content-type': 'application/json; charset=utf-8' }
assert.deepEqual(output, {
  actions: [
    { say: 'agent' },
    { snooze: 60 },
    { transfer: { agent: null, team: 't2' } },
    { note: 'pro' },
    { note: 'u17||mia@home.example' },
    { note: 'free' },
    { note: 'bob@other.example' },
    { label: 'fallback' },
    { unlabel: 'vip' },
    { close: 's-1' },
    { handoff: { team: null } },
    { answer: '9007199254740993' },
    { replace: '📦' },
    { reject: 'K' },
  ],
  requests: [{ method: 'POST', url: 'https://example.com', headers, body: '[1.5,null,true]' }],
  state: null,
  error: 'failed',
})
