import { useEffect } from 'preact/hooks'

const KEY = 'everdesk.console.theme'
type Theme = 'light' | 'dark'

function storedTheme(): Theme | null {
  try {
    return localStorage.getItem(KEY) as Theme | null
  } catch {
    return null
  }
}

const systemTheme = () => (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')
export const currentTheme = (): Theme => (document.documentElement.dataset.theme as Theme | undefined) ?? systemTheme()

/** Applies the theme that the agent chose on this device. Without a choice, the system theme applies. */
export function useTheme(): void {
  useEffect(() => {
    const theme = storedTheme()
    if (theme) document.documentElement.dataset.theme = theme
  }, [])
}

export function toggleTheme(): void {
  const theme = currentTheme() === 'dark' ? 'light' : 'dark'
  document.documentElement.dataset.theme = theme
  try {
    localStorage.setItem(KEY, theme)
  } catch {}
}
