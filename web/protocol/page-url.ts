// Removes secrets, such as the token of a password reset link, from a page's URL before it is stored or sent.
// Invariant: nodes apply the same rules, in node/sockets/src/connection/page_url.rs.

const SECRET_PART =
  /token|secret|passw|passcode|signature|credential|session|jwt|saml|verif|(api|access|reset)key|(reset|auth|oob)code/
/** These also occur in harmless names, such as `zip_code` and `author`, so the whole name must match. */
const SECRET_NAME = /^(auth|authorization|code|hash|hmac|key|nonce|otp|pass|phpsessid|pwd|sid|sig|ticket)$/

/**
 * Drops the user name and password, secret parameters, and the fragment unless it is a route such as `#/cart`. Text that
 * is not an HTTP URL is returned as it is.
 */
export function withoutSecrets(url: string): string {
  const [, scheme, rest = '', route = ''] = /^(https?:\/\/)(?:[^/?#]*@)?([^#]*)(#!?\/.*)?/i.exec(url) ?? []
  if (!scheme) return url
  // A sign-in can return its tokens as `#/access_token=...`.
  const isSafeRoute = !hasSecret(route.split('?')[0] ?? '')
  return scheme + withoutSecretParameters(rest) + (isSafeRoute ? withoutSecretParameters(route) : '')
}

function withoutSecretParameters(path: string): string {
  return path.replace(/\?(.*)/, (_, query: string) => {
    const kept = query.split('&').filter(parameter => !hasSecret(parameter))
    return kept.length ? `?${kept.join('&')}` : ''
  })
}

/** Also finds a secret in a value that is itself a URL, as in `next=%2Freset%3Ftoken%3D1`. */
function hasSecret(parameter: string): boolean {
  // Only ASCII matters here, and `decodeURIComponent` would throw on a malformed escape.
  const decoded = parameter.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))
  return decoded.split(/[?&#]/).some(pair => {
    const name = (/^([^=]*)=/.exec(pair)?.[1] ?? '').replace(/[^a-z\d]/gi, '').toLowerCase()
    return SECRET_NAME.test(name) || SECRET_PART.test(name)
  })
}
