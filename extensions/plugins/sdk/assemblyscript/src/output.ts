// What a plug-in returns.
import { Json } from './json'

/** Actions are applied after the run's last call. Without any, a message passes and a bot tries its next step. */
export class Output {
  /** Passed to the next call. Global variables do not survive a call. */
  state: Json = new Json()
  private actions: Json = Json.array()
  private requests: Json = Json.array()
  private error: Json = new Json()

  /** Events: sends a message to the visitor. */
  say(text: string): void {
    this.add('say', Json.string(text))
  }

  /** Events: snoozes the conversation. */
  snooze(seconds: u32): void {
    this.add('snooze', Json.number(seconds))
  }

  /** Events: transfers the conversation to an agent such as `a17`, or a team such as `t2`. Leave the other empty. */
  transfer(agent: string, team: string = ''): void {
    this.add('transfer', Json.object().set('agent', optional(agent)).set('team', optional(team)))
  }

  /** Events and questions: adds a private note. */
  note(text: string): void {
    this.add('note', Json.string(text))
  }

  /** Events and questions: adds a label. */
  label(name: string): void {
    this.add('label', Json.string(name))
  }

  /** Events and questions: removes a label. */
  unlabel(name: string): void {
    this.add('unlabel', Json.string(name))
  }

  /** Events and questions: closes the conversation. */
  close(reason: string): void {
    this.add('close', Json.string(reason))
  }

  /** Events and questions: passes the conversation from its bot to the agents. */
  handoff(team: string = ''): void {
    this.add('handoff', Json.object().set('team', optional(team)))
  }

  /** Questions: answers as the bot. */
  answer(text: string): void {
    this.add('answer', Json.string(text))
  }

  /** Filters: stores this text instead. */
  replace(text: string): void {
    this.add('replace', Json.string(text))
  }

  /** Filters: rejects the message. */
  reject(reason: string): void {
    this.add('reject', Json.string(reason))
  }

  /** Everdesk makes up to four requests, and calls the plug-in again with the responses. Not for filters. */
  request(method: string, url: string): Request {
    const fields = Json.object().set('method', Json.string(method)).set('url', Json.string(url))
    this.requests.push(fields.set('headers', Json.object()))
    return new Request(fields)
  }

  /** Fails the run with a message for admins. `throw` also fails the run, but its message is lost. */
  fail(message: string): void {
    this.error = Json.string(message)
  }

  toString(): string {
    const json = Json.object().set('actions', this.actions).set('requests', this.requests)
    return json.set('state', this.state).set('error', this.error).toString()
  }

  private add(action: string, value: Json): void {
    this.actions.push(Json.object().set(action, value))
  }
}

/** An HTTP request to one of the plug-in's allowed hosts. */
export class Request {
  constructor(private fields: Json) {}

  header(name: string, value: string): Request {
    this.fields.get('headers').set(name, Json.string(value))
    return this
  }

  body(text: string): Request {
    this.fields.set('body', Json.string(text))
    return this
  }

  json(value: Json): Request {
    return this.header('content-type', 'application/json; charset=utf-8').body(value.toString())
  }
}

function optional(text: string): Json {
  return text === '' ? new Json() : Json.string(text)
}
