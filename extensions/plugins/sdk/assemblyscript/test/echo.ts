// A plug-in that uses the whole SDK, because the compiler checks only the code that is used.
import { Input, Json, Output } from '../sdk'

export function run(input: Input, output: Output): void {
  output.state = Json.parse(input.text)
  if (input.hook === 'filter') return
  output.say(input.sender)
  output.snooze(u32(input.state.at(0).asNumber()))
  output.transfer('', 't2')
  output.note(input.session.attributes.get('plan').asString())
  const identity = input.session.identity
  if (identity) output.note(`${identity.user}|${identity.name}|${identity.email}`)
  output.note(input.session.visitorAttributes.get('plan').asString())
  output.note(input.session.conversationAttributes.get('email').asString())
  output.label(input.config('missing', 'fallback'))
  output.unlabel(input.session.labels[0])
  output.close(input.id)
  output.handoff()
  output.answer(input.responses[0].json().get('id').asString())
  output.replace(input.text)
  output.reject(input.secret('key'))
  const body = Json.array().push(Json.number(1.5)).push(Json.number(NaN))
  output.request('POST', 'https://example.com').json(body.push(Json.boolean(input.state.at(1).asBoolean())))
  output.fail('failed')
}
