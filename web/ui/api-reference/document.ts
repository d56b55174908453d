// Extracts routes, their parameters and example bodies from a node's OpenAPI 3.1 document.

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
  /** The path and query parameters. */
  parameters: readonly Parameter[]
  /** Null if the route takes no body or a file. */
  body: Schema | null
  takesFile: boolean
  responses: readonly (readonly [status: string, meaning: string])[]
}

export interface Field {
  name: string
  type: string
  isRequired: boolean
  description: string
}

/** Limits the depth of examples, because schemas can be recursive. */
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
        responses: Object.entries(operation.responses).map(
          ([status, { description }]) => [status, description] as const,
        ),
      }
    }),
  )
}

export class Schemas {
  readonly #schemas: Readonly<Record<string, Schema>>

  constructor(document: Document) {
    this.#schemas = document.components?.schemas ?? {}
  }

  /** Resolves references, merges `allOf`, and picks the first alternative that is not null. */
  #resolve(schema: Schema): Schema {
    const name = schema.$ref?.split('/').at(-1)
    const named = name === undefined ? {} : this.#resolve(this.#schemas[name] ?? {})
    const [first] = (schema.oneOf ?? schema.anyOf ?? []).filter(choice => choice.type !== 'null')
    const chosen = first ? this.#resolve(first) : {}
    const parts = (schema.allOf ?? []).map(part => this.#resolve(part))
    const all = [named, chosen, ...parts, schema]
    const properties = Object.assign({}, ...all.map(each => each.properties))
    const required = all.flatMap(each => each.required ?? [])
    return { ...Object.assign({}, ...all), properties, required }
  }

  /** Returns the fields of a body, with the required ones first. */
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

  /** Describes a schema's JSON type and limits. */
  type(schema: Schema): string {
    const choices = (schema.oneOf ?? schema.anyOf ?? []).filter(choice => choice.type !== 'null')
    if (choices.length > 1) return choices.map(choice => this.type(choice)).join(' or ')
    const resolved = this.#resolve(schema)
    if (resolved.enum) return resolved.enum.map(value => JSON.stringify(value)).join(', ')
    if (resolved.const !== undefined) return JSON.stringify(resolved.const)
    const kind = [resolved.type ?? 'any'].flat().find(each => each !== 'null') ?? 'null'
    if (kind === 'array') return `array of ${resolved.items ? this.type(resolved.items) : 'any'}`
    const [from, to] = [resolved.minimum ?? resolved.minLength, resolved.maximum ?? resolved.maxLength]
    const unit = kind === 'string' ? ' characters' : ''
    if (to !== undefined) return `${kind}, ${from ?? 0} to ${to}${unit}`
    return from ? `${kind}, at least ${from}${unit}` : kind
  }

  /** Builds an example body from the required fields, or from all fields if none is required. */
  example(schema: Schema, depth = 0): unknown {
    const resolved = this.#resolve(schema)
    const given = resolved.example ?? resolved.const ?? resolved.default ?? resolved.enum?.[0]
    if (given !== undefined && given !== null) return given
    const kind = [resolved.type ?? 'object'].flat().find(each => each !== 'null')
    if (kind === 'array') return resolved.items && depth < DEPTH_MAX ? [this.example(resolved.items, depth + 1)] : []
    if (kind === 'boolean') return true
    if (kind === 'integer' || kind === 'number') return resolved.minimum ?? 0
    if (kind !== 'object') return ''
    const { properties = {}, required = [] } = resolved
    if (depth >= DEPTH_MAX) return {}
    const names = Object.keys(properties)
    const shown = required.length > 0 ? names.filter(name => required.includes(name)) : names
    return Object.fromEntries(shown.map(name => [name, this.example(properties[name] ?? {}, depth + 1)]))
  }
}

/** Builds the URL from the entered path parameters and the query parameters that are not empty. */
export function buildUrl({ path, parameters }: Route, values: Readonly<Record<string, string>>): string {
  const value = (name: string) => values[name]?.trim() ?? ''
  const pathname = path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(value(name)) || `{${name}}`)
  const queryParameters = parameters.filter(parameter => parameter.in === 'query' && value(parameter.name))
  const query = new URLSearchParams(queryParameters.map(({ name }) => [name, value(name)]))
  return queryParameters.length > 0 ? `${pathname}?${query}` : pathname
}

/** Formats the request as a curl command. Single quotes prevent shell expansion. */
export function curlCommand(method: string, url: string, body: string | null): string {
  const quoted = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`
  const parts = [`curl -X ${method} ${quoted(url)}`, `-H "Authorization: Bearer $TOKEN"`]
  if (body !== null) parts.push(`-H 'Content-Type: application/json'`, `-d ${quoted(body)}`)
  return parts.join(' \\\n  ')
}
