import { useEffect, useRef, useState } from 'preact/hooks'
import { down } from '../ui/action-icons.ts'
import { logout, menu, theme } from '../ui/console-icons.ts'
import { Icon } from '../ui/icon.tsx'
import { close, desk } from '../ui/icons.ts'
import { MenuItem, MenuRoot } from '../ui/menu.tsx'
import { currentTheme, toggleTheme } from '../ui/theme.ts'
import { ConfirmDialog } from './components/confirm-dialog.tsx'
import { external } from './icons.ts'
import { Onboarding } from './onboarding.tsx'
import { type Page, pagesFor, sections } from './sections.ts'
import { SettingSearch } from './setting-search.tsx'
import { useSite } from './site/use-site.ts'
import { useHashRoute } from './use-hash-route.ts'
import { useWords } from './words.ts'

/** The navigation and the open section. */
export function Layout() {
  const t = useWords()
  const pages = pagesFor(useSite().role)
  const sectionId = useHashRoute()
  const [isMenuOpen, setMenuOpen] = useState(false)
  const main = useRef<HTMLElement>(null)
  const section = sections.find(({ id }) => id === sectionId)
  const page = pages.find(each => each.sections.some(({ id }) => id === sectionId))
  useEffect(() => {
    setMenuOpen(false)
    main.current?.scrollTo(0, 0)
  }, [sectionId])
  useEffect(() => {
    const closeOnEscape = (event: KeyboardEvent) => event.key === 'Escape' && setMenuOpen(false)
    addEventListener('keydown', closeOnEscape)
    return () => removeEventListener('keydown', closeOnEscape)
  }, [])
  if (!page) return null
  return (
    <div class={`admin ${isMenuOpen ? 'has-menu' : ''}`}>
      <header class="topbar">
        <button
          type="button"
          class="icon-button"
          aria-label={t(isMenuOpen ? 'close' : 'admin.menu')}
          aria-expanded={isMenuOpen}
          onClick={() => setMenuOpen(!isMenuOpen)}
        >
          <Icon path={isMenuOpen ? close : menu} />
        </button>
        <span class="truncate">{t(page.name)}</span>
      </header>
      <Navigation pages={pages} page={page} />
      <main class="pane" ref={main} aria-label={t(page.name)}>
        <Onboarding section={sectionId} />
        {page.sections.length > 1 && (
          <nav class="segmented page-tabs" aria-label={t(page.name)}>
            {page.sections.map(({ id, name }) => (
              <a
                key={id}
                href={`#${id}`}
                class={id === sectionId ? 'active' : ''}
                aria-current={id === sectionId ? 'page' : undefined}
              >
                {t(name)}
              </a>
            ))}
          </nav>
        )}
        {section && <section.View key={section.id} />}
      </main>
      <ConfirmDialog />
    </div>
  )
}

function Navigation({ pages, page }: { pages: readonly Page[]; page: Page }) {
  const t = useWords()
  const site = useSite()
  return (
    <nav class="sidebar" aria-label={t('admin.title')}>
      <MenuRoot
        buttonClass="current-user"
        label={site.account.site}
        button={
          <>
            <span class="avatar color-1 size-24">
              <Icon path={desk} size={14} />
            </span>
            <span class="truncate" dir="auto">
              {site.account.site}
            </span>
            <Icon path={down} size={14} />
          </>
        }
      >
        {() => (
          <>
            <MenuItem icon={theme} onPick={toggleTheme}>
              {t(currentTheme() === 'dark' ? 'action.light_mode' : 'action.dark_mode')}
            </MenuItem>
            <MenuItem icon={logout} onPick={() => void site.logout()}>
              {t('sign_in.sign_out')}
            </MenuItem>
          </>
        )}
      </MenuRoot>
      <SettingSearch />
      <h2>{t('admin.site')}</h2>
      {pages.map(each => (
        <a
          key={each.name}
          href={`#${each.sections[0].id}`}
          class={`nav-item ${each === page ? 'active' : ''}`}
          aria-current={each === page ? 'page' : undefined}
        >
          <Icon path={each.icon} size={16} />
          <span>{t(each.name)}</span>
        </a>
      ))}
      <span class="spacer" />
      <a class="nav-item" href="../console/">
        <Icon path={external} size={16} />
        <span>{t('admin.open_console')}</span>
      </a>
    </nav>
  )
}
