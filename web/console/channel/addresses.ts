import { normalizeContact } from '../visitor/contact.ts'

/** Splits typed or pasted text such as `Ada <ada@example.org>, bo@example.org`. Invalid parts are kept, to be shown. */
export function splitAddresses(text: string): string[] {
  const parts = normalizeContact('email', text)
    .replace(/"[^"]*"/g, '')
    .split(/[,;、\n]/)
  const addresses = (part: string) => {
    const words = part.split(/[\s<>]+/).filter(word => word.includes('@'))
    return words.length ? words : part.trim() ? [part.trim()] : []
  }
  return parts.flatMap(addresses).map(address => address.toLowerCase())
}
