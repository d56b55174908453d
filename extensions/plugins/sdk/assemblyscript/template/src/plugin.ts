// An Everdesk plug-in. To build plugin.wasm, run `npm install` and `npm run build`.
import { Input, Output } from '../sdk'

export function run(input: Input, output: Output): void {
  const text = input.text.toLowerCase()

  // Label conversations in which the visitor writes "urgent".
  if (input.hook === 'event' && input.sender === 'visitor' && text.includes('urgent')) {
    output.label('urgent')
  }

  // As a step of a bot, answer questions about coupons.
  if (input.hook === 'question' && text.includes('coupon')) {
    const code = input.config('code', 'WELCOME10')
    output.answer(`Use the code ${code} at checkout.`)
  }
}
