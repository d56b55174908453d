import { useSharedWords } from './shared-words.ts'

/** Loopback, private, link-local and carrier-grade NAT hosts, in the form that `URL` normalizes them to. */
const PRIVATE_HOSTS = [
  /(^|\.)localhost\.?$/,
  /^(10|127|169\.254|192\.168|172\.(1[6-9]|2\d|3[01])|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7]))(\.\d+)+$/,
  /^\[(::1\]|f[cd]\w\w:|fe[89ab]\w:)/,
]

/** A page cannot resolve names, so every name except `localhost` counts as public. */
export function isPublicHttp(url: string): boolean {
  try {
    const { protocol, hostname } = new URL(url)
    return protocol === 'http:' && !PRIVATE_HOSTS.some(host => host.test(hostname))
  } catch {
    return false
  }
}

/**
 * Warns if a field's value, which can be a list, has an unencrypted URL on the internet.
 * The live region is always rendered, so that screen readers announce the warning when it appears.
 */
export function HttpWarning({ id, value }: { id: string; value: string }) {
  const t = useSharedWords()
  return (
    <p id={id} role="status" class="hint http-warning">
      {value.split(/[\s,，]+/).some(isPublicHttp) ? t('url.unencrypted') : null}
    </p>
  )
}
