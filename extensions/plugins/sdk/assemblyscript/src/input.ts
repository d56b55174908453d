// What a plug-in receives.
import { Json } from './json'

export class Input {
  /** `event`, `question` or `filter`. */
  readonly hook: string
  /** The same in every retry, so use it as an idempotency key. Empty in a filter. */
  readonly id: string
  /** The text of the event, question or message. Empty if it has none. */
  readonly text: string
  /** `visitor`, `agent` or `system`. Empty for an event without a sender. */
  readonly sender: string
  /** The event as in a webhook's body. Null in the other hooks. */
  readonly event: Json
  /** A question to a bot: `seq`, `text` and `bot`. */
  readonly question: Json
  /** A message to filter: `from`, `kind` and `text`. */
  readonly message: Json
  readonly session: Session
  /** The responses to the previous call's requests, in order. */
  readonly responses: Response[]
  /** The previous call's state. Null in the first call. */
  readonly state: Json

  constructor(private json: Json) {
    const hook = json.get('hook').asString()
    const subject = json.get(hook === 'filter' ? 'message' : hook)
    const sender = hook === 'event' ? subject.get('from').get('kind') : subject.get('from')
    this.hook = hook
    this.id = json.get('id').asString()
    this.text = subject.get('text').asString()
    this.sender = hook === 'question' ? 'visitor' : sender.asString()
    this.event = json.get('event')
    this.question = json.get('question')
    this.message = json.get('message')
    this.session = new Session(json.get('session'))
    this.responses = json.get('responses').items.map<Response>((item: Json) => new Response(item))
    this.state = json.get('state')
  }

  config(name: string, fallback: string = ''): string {
    return this.json.get('config').get(name).asString(fallback)
  }

  /** Returns a placeholder that Everdesk replaces with the secret in requests. Empty if the secret is not set. */
  secret(name: string): string {
    return this.json.get('secrets').get(name).asString()
  }
}

/** A filter gets no labels, identity or attributes. */
export class Session {
  readonly id: string
  readonly site: string
  readonly visitor: string
  readonly labels: string[]
  /** Set if your site has verified the visitor. Use only this to look up private data. */
  readonly identity: Identity | null
  readonly visitorAttributes: Json
  /** These include what a bot found in the visitor's messages. */
  readonly conversationAttributes: Json
  /** The identity and both kinds of attributes in one object. */
  readonly attributes: Json

  constructor(json: Json) {
    this.id = json.get('id').asString()
    this.site = json.get('site').asString()
    this.visitor = json.get('visitor').asString()
    this.labels = json.get('labels').items.map<string>((label: Json) => label.asString())
    const identity = json.get('identity')
    this.identity = identity.get('user').asString() === '' ? null : new Identity(identity)
    this.visitorAttributes = json.get('visitor_attributes')
    this.conversationAttributes = json.get('conversation_attributes')
    this.attributes = json.get('attributes')
  }
}

/** The values that your site signed. `name` and `email` are empty if it did not sign them. */
export class Identity {
  readonly user: string
  readonly name: string
  readonly email: string

  constructor(json: Json) {
    this.user = json.get('user').asString()
    this.name = json.get('name').asString()
    this.email = json.get('email').asString()
  }
}

export class Response {
  /** 0 if there was no response. `error` then has the reason. */
  readonly status: i32
  readonly body: string
  readonly error: string

  constructor(json: Json) {
    this.status = i32(json.get('status').asNumber())
    this.body = json.get('body').asString()
    this.error = json.get('error').asString()
  }

  json(): Json {
    return Json.parse(this.body)
  }
}
