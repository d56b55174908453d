import { useEffect, useState } from 'preact/hooks'
import { logout, menu, theme } from '../ui/console-icons.ts'
import { Icon } from '../ui/icon.tsx'
import { close, desk } from '../ui/icons.ts'
import { currentTheme, toggleTheme } from '../ui/theme.ts'
import { SectionHelp } from './components/section-help.tsx'
import { HelpContext, helpBySection } from './help.ts'
import { sections } from './sections.ts'
import { roleIncludes, useClusterSession } from './use-cluster.ts'
import { useWords } from './words.ts'

const sectionFromUrl = () => sections.find(({ id }) => id === location.hash.replace(/^#\/?/, '')) ?? sections[0]

/** The navigation and the open section. */
export function Layout() {
  const t = useWords()
  const [section, setSection] = useState(sectionFromUrl)
  const [isMenuOpen, setMenuOpen] = useState(false)
  useEffect(() => {
    const onHashChange = () => {
      setSection(sectionFromUrl())
      setMenuOpen(false)
    }
    const closeOnEscape = (event: KeyboardEvent) => event.key === 'Escape' && setMenuOpen(false)
    addEventListener('hashchange', onHashChange)
    addEventListener('keydown', closeOnEscape)
    return () => {
      removeEventListener('hashchange', onHashChange)
      removeEventListener('keydown', closeOnEscape)
    }
  }, [])
  return (
    <HelpContext.Provider value={helpBySection[section.id]}>
      <div class={`cluster ${isMenuOpen ? 'has-menu' : ''}`}>
        <header class="topbar">
          <button
            type="button"
            class="icon-button"
            aria-label={t(isMenuOpen ? 'close' : 'cluster.menu')}
            aria-expanded={isMenuOpen}
            onClick={() => setMenuOpen(!isMenuOpen)}
          >
            <Icon path={isMenuOpen ? close : menu} />
          </button>
          <span class="truncate">{t(section.name)}</span>
          <SectionHelp />
        </header>
        <Navigation currentId={section.id} />
        <main class="pane" aria-label={t(section.name)}>
          <section.View />
        </main>
      </div>
    </HelpContext.Provider>
  )
}

function Navigation({ currentId }: { currentId: string }) {
  const t = useWords()
  const { signOut, role } = useClusterSession()
  const [isDark, setDark] = useState(() => currentTheme() === 'dark')
  return (
    <nav class="sidebar" aria-label={t('cluster.title')}>
      <p class="current-user">
        <span class="avatar color-1 size-24">
          <Icon path={desk} size={14} />
        </span>
        <span class="truncate">{t('cluster.title')}</span>
      </p>
      {sections
        .filter(section => roleIncludes(role, section.role))
        .map(({ id, name, icon }) => (
          <a
            key={id}
            href={`#/${id}`}
            class={`nav-item ${id === currentId ? 'active' : ''}`}
            aria-current={id === currentId && 'page'}
          >
            <Icon path={icon} size={16} />
            <span class="truncate">{t(name)}</span>
          </a>
        ))}
      <span class="spacer" />
      <button
        type="button"
        class="nav-item"
        onClick={() => {
          toggleTheme()
          setDark(!isDark)
        }}
      >
        <Icon path={theme} size={16} />
        <span class="truncate">{t(isDark ? 'cluster.light' : 'cluster.dark')}</span>
      </button>
      <button type="button" class="nav-item" onClick={signOut}>
        <Icon path={logout} size={16} />
        <span class="truncate">{t('cluster.logout')}</span>
      </button>
    </nav>
  )
}
