import { useEffect } from 'preact/hooks'

const KEY = 'everdesk.console.theme'
type Theme = 'light' | 'dark'

function kept(): Theme | null {
  try {
    return localStorage.getItem(KEY) as Theme | null
  } catch {
    return null
  }
}

const system = () => (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')
export const shownTheme = (): Theme => (document.documentElement.dataset.theme as Theme | undefined) ?? system()

/** As the agent chose it on this device, or else the system's. */
export function useTheme(): void {
  useEffect(() => {
    const theme = kept()
    if (theme) document.documentElement.dataset.theme = theme
  }, [])
}

export function switchTheme(): void {
  const theme = shownTheme() === 'dark' ? 'light' : 'dark'
  document.documentElement.dataset.theme = theme
  try {
    localStorage.setItem(KEY, theme)
  } catch {}
}
