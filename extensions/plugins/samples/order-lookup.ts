// Answers questions such as "Where is order 48213?" with the status from your shop's API.
// Visitors can ask about any number, so the status must not contain personal data.
import { Input, Output } from '../sdk'

const DIGITS_MIN = 5
const DIGITS_MAX = 32

export function run(input: Input, output: Output): void {
  const isChinese = input.text.includes('订单')
  const order = orderNumber(input.text)
  if (input.hook !== 'question' || order === '') return
  if (!isChinese && !input.text.toLowerCase().includes('order')) return

  if (input.responses.length === 0) {
    const url = input.config('url')
    const key = input.secret('api_key')
    if (url === '' || key === '') output.fail('add the setting url and the secret api_key')
    else output.request('GET', `${url}/${order}`).header('authorization', `Bearer ${key}`)
    return
  }

  const response = input.responses[0]
  const status = response.json().get('status').asString()
  if (response.status === 404) {
    output.answer(isChinese ? `没有找到订单 ${order}。` : `I could not find order ${order}.`)
  } else if (response.status === 200 && status !== '') {
    output.answer(isChinese ? `订单 ${order} 的状态：${status}` : `Status of order ${order}: ${status}`)
  } else {
    output.fail(response.status === 0 ? response.error : `the shop returned no order status (HTTP ${response.status})`)
  }
}

/** Returns the first run of digits that has the length of an order number, or an empty string. */
function orderNumber(text: string): string {
  let start = 0
  for (let end = 0; end <= text.length; end++) {
    const code = text.charCodeAt(end)
    if (code >= 0x30 && code <= 0x39) continue
    if (end - start >= DIGITS_MIN && end - start <= DIGITS_MAX) return text.substring(start, end)
    start = end + 1
  }
  return ''
}
