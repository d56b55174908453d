// The language of the console and the admin pages on this device.

const KEY = 'everdesk.console.language'

/** The URL's `lang` parameter, or else the agent's choice, or else the browser's locale. */
export function preferredLocale(): string {
  const chosen = new URLSearchParams(location.search).get('lang') ?? storedLanguage()
  // The browser's locale also has a region, which sets the formats of dates and numbers.
  return !chosen || navigator.language.startsWith(`${chosen}-`) ? navigator.language : chosen
}

/** Reloads the page in another language. */
export function switchLanguage(language: string): void {
  const url = new URL(location.href)
  url.searchParams.delete('lang')
  try {
    localStorage.setItem(KEY, language)
  } catch {
    url.searchParams.set('lang', language)
  }
  history.replaceState(null, '', url)
  location.reload()
}

function storedLanguage(): string | null {
  try {
    return localStorage.getItem(KEY)
  } catch {
    return null
  }
}
