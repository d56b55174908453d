// Decides which addresses of a thread are its customer's.

interface Thread {
  to: string
  former_addresses?: readonly string[]
  linked_addresses?: readonly string[]
}

/** A linked address does not count for an `email` that it wrote and that failed DMARC, because that may be forged. */
export function customerAddresses(thread: Thread, email?: { author: string; verification?: string }): string[] {
  const forged = email?.verification === 'failed' && email.author
  const linked = thread.linked_addresses?.filter(address => address !== forged)
  return [thread.to, ...(thread.former_addresses ?? []), ...(linked ?? [])]
}
