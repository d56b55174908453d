// The visitor's side of experiments: loading the greeting and reporting conversions.
// Invariant: neither stores anything on the device, and a conversion never creates a visitor.
import { ApiError } from './api.ts'
import type { Online } from './online.ts'
import type { Translations } from './state.ts'

const GREETING_TIMEOUT_MS = 3000
const CONVERSION_TRIES_MAX = 5
const RETRY_MS = 2000

/** Enrolls the visitor. On failure or timeout, returns no texts, so the site's default greeting is shown. */
export function loadGreeting(online: Online, mayCreateVisitor: boolean): Promise<Translations> {
  const deadline = Date.now() + GREETING_TIMEOUT_MS
  const enroll = async () => {
    if (mayCreateVisitor) await online.signIn.ensureVisitor()
    if (!(await online.signIn.currentAccount())) return {}
    await online.profile.storeFacts()
    // After the deadline, the visitor would be counted for a greeting that they did not see.
    return online.account && Date.now() < deadline ? online.api.enroll(online.account.token) : {}
  }
  return new Promise(resolve => {
    setTimeout(resolve, GREETING_TIMEOUT_MS, {})
    enroll().then(resolve, () => resolve({}))
  })
}

export async function reportConversion(online: Online, goal?: string): Promise<void> {
  const account = await online.signIn.currentAccount()
  for (let tries = 1; account && tries <= CONVERSION_TRIES_MAX; tries++) {
    try {
      return await online.api.convert(account.token, goal)
    } catch (error) {
      if (!(error instanceof ApiError && error.isTemporary)) return
      await new Promise(resolve => setTimeout(resolve, RETRY_MS * tries))
    }
  }
}
