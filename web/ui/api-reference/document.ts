// Reads an OpenAPI 3.1 document as nodes write it: what a route takes, and an example of its body.

export interface Schema {
  $ref?: string
  type?: string | readonly string[]
  description?: string
  example?: unknown
  default?: unknown
  const?: unknown
  enum?: readonly unknown[]
  properties?: Readonly<Record<string, Schema>>
  required?: readonly string[]
  items?: Schema
  oneOf?: readonly Schema[]
  anyOf?: readonly Schema[]
  allOf?: readonly Schema[]
  minimum?: number
  maximum?: number
  minLength?: number
  maxLength?: number
}

export interface Parameter {
  name: string
  in: 'path' | 'query' | 'header'
  description?: string
  required?: boolean
  schema: Schema
}

interface Operation {
  tags?: readonly string[]
  summary?: string
  description?: string
  parameters?: readonly Parameter[]
  requestBody?: { content: Readonly<Record<string, { schema?: Schema }>> }
  responses: Readonly<Record<string, { description: string }>>
}

export interface Document {
  info: { title: string; description?: string }
  paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  components?: { schemas?: Readonly<Record<string, Schema>> }
}

export interface Route {
  method: string
  path: string
  group: string
  summary: string
  description: string
  /** Those of the path and the query. */
  parameters: readonly Parameter[]
  /** Null: it takes none, or a file. */
  body: Schema | null
  takesFile: boolean
  answers: readonly (readonly [status: string, meaning: string])[]
}

export interface Field {
  name: string
  type: string
  isRequired: boolean
  description: string
}

/** An example goes no deeper: schemas may hold themselves. */
const DEPTH_MAX = 6

export function routesOf(document: Document): Route[] {
  return Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => {
      const content = operation.requestBody?.content ?? {}
      return {
        method: method.toUpperCase(),
        path,
        group: operation.tags?.[0] ?? '',
        summary: operation.summary ?? '',
        description: operation.description ?? '',
        parameters: (operation.parameters ?? []).filter(parameter => parameter.in !== 'header'),
        body: content['application/json']?.schema ?? null,
        takesFile: 'application/octet-stream' in content,
        answers: Object.entries(operation.responses).map(([status, { description }]) => [status, description] as const),
      }
    }),
  )
}

export class Schemas {
  readonly #known: Readonly<Record<string, Schema>>

  constructor(document: Document) {
    this.#known = document.components?.schemas ?? {}
  }

  /** Without the reference, and without the choice of null. */
  #resolve(schema: Schema): Schema {
    const name = schema.$ref?.split('/').at(-1)
    const named = name === undefined ? {} : this.#resolve(this.#known[name] ?? {})
    const [first] = (schema.oneOf ?? schema.anyOf ?? []).filter(choice => choice.type !== 'null')
    const chosen = first ? this.#resolve(first) : {}
    const parts = (schema.allOf ?? []).map(part => this.#resolve(part))
    const all = [named, chosen, ...parts, schema]
    const properties = Object.assign({}, ...all.map(each => each.properties))
    const required = all.flatMap(each => each.required ?? [])
    return { ...Object.assign({}, ...all), properties, required }
  }

  /** The fields of a body, those that must be there first. */
  fields(schema: Schema): Field[] {
    const { properties = {}, required = [] } = this.#resolve(schema)
    const fields = Object.entries(properties).map(([name, property]) => ({
      name,
      type: this.type(property),
      isRequired: required.includes(name),
      description: this.#resolve(property).description ?? '',
    }))
    return fields.sort((a, b) => Number(b.isRequired) - Number(a.isRequired))
  }

  /** In the words of JSON, with its limits. */
  type(schema: Schema): string {
    const choices = (schema.oneOf ?? schema.anyOf ?? []).filter(choice => choice.type !== 'null')
    if (choices.length > 1) return choices.map(choice => this.type(choice)).join(' or ')
    const plain = this.#resolve(schema)
    if (plain.enum) return plain.enum.map(value => JSON.stringify(value)).join(', ')
    if (plain.const !== undefined) return JSON.stringify(plain.const)
    const kind = [plain.type ?? 'any'].flat().find(each => each !== 'null') ?? 'null'
    if (kind === 'array') return `array of ${plain.items ? this.type(plain.items) : 'any'}`
    const [from, to] = [plain.minimum ?? plain.minLength, plain.maximum ?? plain.maxLength]
    const unit = kind === 'string' ? ' characters' : ''
    if (to !== undefined) return `${kind}, ${from ?? 0} to ${to}${unit}`
    return from ? `${kind}, at least ${from}${unit}` : kind
  }

  /** A body to begin with: what must be there, or else everything. */
  example(schema: Schema, depth = 0): unknown {
    const plain = this.#resolve(schema)
    const given = plain.example ?? plain.const ?? plain.default ?? plain.enum?.[0]
    if (given !== undefined && given !== null) return given
    const kind = [plain.type ?? 'object'].flat().find(each => each !== 'null')
    if (kind === 'array') return plain.items && depth < DEPTH_MAX ? [this.example(plain.items, depth + 1)] : []
    if (kind === 'boolean') return true
    if (kind === 'integer' || kind === 'number') return plain.minimum ?? 0
    if (kind !== 'object') return ''
    const { properties = {}, required = [] } = plain
    if (depth >= DEPTH_MAX) return {}
    const names = Object.keys(properties)
    const shown = required.length > 0 ? names.filter(name => required.includes(name)) : names
    return Object.fromEntries(shown.map(name => [name, this.example(properties[name] ?? {}, depth + 1)]))
  }
}

/** The path with what was filled in, and the query of what is not empty. */
export function buildUrl({ path, parameters }: Route, filled: Readonly<Record<string, string>>): string {
  const value = (name: string) => filled[name]?.trim() ?? ''
  const place = path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(value(name)) || `{${name}}`)
  const asked = parameters.filter(parameter => parameter.in === 'query' && value(parameter.name))
  const query = new URLSearchParams(asked.map(({ name }) => [name, value(name)]))
  return asked.length > 0 ? `${place}?${query}` : place
}

/** The same as a command. In single quotes a shell changes nothing. */
export function curlCommand(method: string, url: string, body: string | null): string {
  const quoted = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`
  const parts = [`curl -X ${method} ${quoted(url)}`, `-H "Authorization: Bearer $TOKEN"`]
  if (body !== null) parts.push(`-H 'Content-Type: application/json'`, `-d ${quoted(body)}`)
  return parts.join(' \\\n  ')
}
