// JSON values. AssemblyScript cannot catch exceptions, so invalid JSON and missing fields read as null.

enum Kind {
  /** A number, a boolean or null, kept as written. */
  Literal,
  String,
  Array,
  Object,
}

const DEPTH_MAX = 64
const SPACE = 0x20
const QUOTE = 0x22
const BACKSLASH = 0x5c
/** The letters that can follow a backslash, and the characters that they stand for. */
const ESCAPES = '"\\/bfnrt'
const ESCAPED = '"\\/\b\f\n\r\t'

export class Json {
  private names: string[] | null = null
  private values: Json[] | null = null

  /** `new Json()` is null. */
  constructor(
    private kind: Kind = Kind.Literal,
    private text: string = 'null',
  ) {}

  static parse(text: string): Json {
    return new Parser(text).document()
  }

  static string(value: string): Json {
    return new Json(Kind.String, value)
  }

  static number(value: f64): Json {
    if (!Number.isFinite(value)) return new Json()
    return new Json(Kind.Literal, Number.isSafeInteger(value) ? i64(value).toString() : value.toString())
  }

  static boolean(value: bool): Json {
    return new Json(Kind.Literal, value ? 'true' : 'false')
  }

  static array(): Json {
    return new Json(Kind.Array)
  }

  static object(): Json {
    return new Json(Kind.Object)
  }

  /** An object's keys. */
  get keys(): string[] {
    if (!this.names) this.names = []
    return this.names as string[]
  }

  /** An array's items, or an object's values. */
  get items(): Json[] {
    if (!this.values) this.values = []
    return this.values as Json[]
  }

  get(key: string): Json {
    return this.at(this.keys.lastIndexOf(key))
  }

  at(index: i32): Json {
    return index >= 0 && index < this.items.length ? this.items[index] : new Json()
  }

  set(key: string, value: Json): Json {
    const index = this.keys.lastIndexOf(key)
    this.items[index < 0 ? this.keys.push(key) - 1 : index] = value
    return this
  }

  push(value: Json): Json {
    this.items.push(value)
    return this
  }

  isNull(): bool {
    return this.kind === Kind.Literal && this.text === 'null'
  }

  /** Returns a string, or a number or boolean as it was written. */
  asString(fallback: string = ''): string {
    return this.kind > Kind.String || this.isNull() ? fallback : this.text
  }

  asNumber(fallback: f64 = 0): f64 {
    const value = parseFloat(this.text)
    return Number.isNaN(value) ? fallback : value
  }

  asBoolean(): bool {
    return this.text === 'true'
  }

  toString(): string {
    if (this.kind === Kind.Literal) return this.text
    if (this.kind === Kind.String) return quote(this.text)
    const parts = this.items.map<string>((item: Json) => item.toString())
    if (this.kind === Kind.Array) return `[${parts.join(',')}]`
    for (let i = 0; i < parts.length; i++) parts[i] = `${quote(this.keys[i])}:${parts[i]}`
    return `{${parts.join(',')}}`
  }
}

class Parser {
  private at: i32 = 0
  private failed: bool = false

  constructor(private text: string) {}

  document(): Json {
    const value = this.value(0)
    return this.failed || this.peek() >= 0 ? new Json() : value
  }

  private value(depth: i32): Json {
    if (depth > DEPTH_MAX) this.failed = true
    if (this.failed) return new Json()
    if (this.peek() === QUOTE) return Json.string(this.string())
    const isObject = this.accept('{')
    if (!isObject && !this.accept('[')) return this.literal()
    const value = isObject ? Json.object() : Json.array()
    const end = isObject ? '}' : ']'
    if (this.accept(end)) return value
    do {
      if (isObject) {
        value.keys.push(this.string())
        this.expect(':')
      }
      value.push(this.value(depth + 1))
    } while (!this.failed && this.accept(','))
    this.expect(end)
    return value
  }

  private literal(): Json {
    const start = this.at
    if (!this.skip('true') && !this.skip('false') && !this.skip('null')) {
      this.skip('-')
      if (!this.skip('0')) this.digits()
      if (this.skip('.')) this.digits()
      if (this.skip('e') || this.skip('E')) {
        if (!this.skip('+')) this.skip('-')
        this.digits()
      }
    }
    return new Json(Kind.Literal, this.text.substring(start, this.at))
  }

  private digits(): void {
    const start = this.at
    while (u32(this.text.charCodeAt(this.at) - 0x30) < 10) this.at++
    if (this.at === start) this.failed = true
  }

  private string(): string {
    this.expect('"')
    const codes: i32[] = []
    while (!this.failed) {
      const code = this.text.charCodeAt(this.at++)
      if (code === QUOTE) break
      if (code < SPACE) this.failed = true
      codes.push(code === BACKSLASH ? this.escape() : code)
    }
    return String.fromCharCodes(codes)
  }

  private escape(): i32 {
    if (!this.skip('u')) return ESCAPED.charCodeAt(this.oneOf(ESCAPES))
    let code = 0
    for (let i = 0; i < 4; i++) {
      const index = this.oneOf('0123456789abcdefABCDEF')
      code = code * 16 + (index < 16 ? index : index - 6)
    }
    return code
  }

  private oneOf(characters: string): i32 {
    const index = find(characters, this.text.charCodeAt(this.at++))
    if (index < 0) this.failed = true
    return index
  }

  /** Skips white space and returns the next character's code, or -1 at the end. */
  private peek(): i32 {
    let code = this.text.charCodeAt(this.at)
    while (code <= SPACE && find(' \n\r\t', code) >= 0) code = this.text.charCodeAt(++this.at)
    return code
  }

  private skip(token: string): bool {
    for (let i = 0; i < token.length; i++) {
      if (this.text.charCodeAt(this.at + i) !== token.charCodeAt(i)) return false
    }
    this.at += token.length
    return true
  }

  private accept(token: string): bool {
    return this.peek() === token.charCodeAt(0) && this.skip(token)
  }

  private expect(token: string): void {
    if (!this.accept(token)) this.failed = true
  }
}

function quote(text: string): string {
  const codes = [QUOTE]
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code >= SPACE && code !== QUOTE && code !== BACKSLASH) {
      codes.push(code)
      continue
    }
    const index = find(ESCAPED, code)
    const letters = index < 0 ? `u${code.toString(16).padStart(4, '0')}` : ESCAPES.charAt(index)
    codes.push(BACKSLASH)
    for (let j = 0; j < letters.length; j++) codes.push(letters.charCodeAt(j))
  }
  codes.push(QUOTE)
  return String.fromCharCodes(codes)
}

function find(characters: string, code: i32): i32 {
  for (let i = 0; i < characters.length; i++) {
    if (characters.charCodeAt(i) === code) return i
  }
  return -1
}
