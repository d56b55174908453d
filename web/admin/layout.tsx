import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { accountKey, countDrafts } from '../api/stored-drafts.ts'
import { openStore } from '../protocol/store.ts'
import { down } from '../ui/action-icons.ts'
import { logout, menu, theme } from '../ui/console-icons.ts'
import { Icon } from '../ui/icon.tsx'
import { close, desk } from '../ui/icons.ts'
import { MenuItem, MenuRoot } from '../ui/menu.tsx'
import { currentTheme, toggleTheme } from '../ui/theme.ts'
import { ConfirmDialog } from './components/confirm-dialog.tsx'
import { EmptyState, PageActionsContext, Skeleton } from './components/section.tsx'
import { external } from './icons.ts'
import { Onboarding } from './onboarding.tsx'
import { PageHeader } from './page-header.tsx'
import { type Group, groupsFor, type Page } from './sections.ts'
import { SearchButton, SettingSearch } from './setting-search.tsx'
import { useSite } from './site/use-site.ts'
import { useHashRoute } from './use-hash-route.ts'
import { useWords } from './words.ts'

/** The widths at which admin.css turns the navigation into a menu. */
const PHONE = '(max-width: 700px)'

/** The navigation and the open page. */
export function Layout() {
  const t = useWords()
  const sectionId = useHashRoute()
  const [isMenuOpen, setMenuOpen] = useState(false)
  const [isSearchOpen, setSearchOpen] = useState(false)
  const main = useRef<HTMLElement>(null)
  const [actions, setActions] = useState<HTMLElement | null>(null)
  const groups = groupsFor(useSite().role)
  const page = groups.flatMap(({ pages }) => pages).find(({ sections }) => sections.some(({ id }) => id === sectionId))
  const section = page?.sections.find(({ id }) => id === sectionId)
  useEffect(() => {
    setMenuOpen(false)
    main.current?.scrollTo(0, 0)
  }, [sectionId])
  useEffect(() => {
    const closeOnEscape = (event: KeyboardEvent) => event.key === 'Escape' && setMenuOpen(false)
    addEventListener('keydown', closeOnEscape)
    return () => removeEventListener('keydown', closeOnEscape)
  }, [])
  useEffect(() => {
    const phone = matchMedia(PHONE)
    const closeMenu = () => setMenuOpen(false)
    phone.addEventListener('change', closeMenu)
    return () => phone.removeEventListener('change', closeMenu)
  }, [])
  if (!page || !section) return null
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
        <span class="truncate">{t('admin.title')}</span>
      </header>
      {/* The open menu replaces the page, so it becomes the main content. */}
      <div class="admin-menu" role={isMenuOpen ? 'main' : undefined}>
        {isMenuOpen && <h1 class="sr-only">{t('admin.title')}</h1>}
        <Navigation
          groups={groups}
          current={page}
          onPick={() => setMenuOpen(false)}
          onSearch={() => setSearchOpen(true)}
        />
      </div>
      <main class="pane" ref={main} aria-label={t(page.name)}>
        <Onboarding section={sectionId} />
        <PageHeader page={page} section={section} actionsRef={setActions} />
        <PageActionsContext.Provider value={actions}>
          <section.View key={section.id} until={<Skeleton />} failed={<LoadFailure />} />
        </PageActionsContext.Provider>
      </main>
      <SettingSearch isOpen={isSearchOpen} setOpen={setSearchOpen} />
      <ConfirmDialog page={sectionId} />
    </div>
  )
}

/** Replaces a section whose code failed to load. */
function LoadFailure() {
  const t = useWords()
  return (
    <div role="alert">
      <EmptyState title={t('empty.page_failed')} text={t('empty.page_failed_hint')}>
        <button type="button" class="btn" onClick={() => location.reload()}>
          {t('empty.reload')}
        </button>
      </EmptyState>
    </div>
  )
}

interface NavigationProps {
  groups: readonly Group[]
  current: Page
  onPick: () => void
  onSearch: () => void
}

function Navigation({ groups, current, onPick, onSearch }: NavigationProps) {
  const t = useWords()
  const site = useSite()
  const nav = useRef<HTMLElement>(null)
  useLayoutEffect(() => {
    // In a short window the groups start collapsed, so that each one is visible without scrolling.
    const list = nav.current
    if (list && list.scrollHeight > list.clientHeight)
      for (const group of list.querySelectorAll('details')) group.open = false
  }, [])
  useLayoutEffect(() => {
    const link = nav.current?.querySelector('[aria-current]')
    link?.closest('details')?.setAttribute('open', '')
    link?.scrollIntoView({ block: 'nearest' })
  }, [current.name])
  const linkTo = (page: Page, icon?: string) => (
    <a
      key={page.name}
      href={`#${page.sections[0].id}`}
      class={`nav-item ${icon ? 'top-level' : ''} ${page === current ? 'active' : ''}`}
      aria-current={page === current ? 'page' : undefined}
      onClick={onPick}
    >
      {icon && <Icon path={icon} size={16} />}
      <span>{t(page.name)}</span>
    </a>
  )
  const signOut = async () => {
    const n = await countDrafts(await openStore(), accountKey(site.account))
    const question = {
      title: t('confirm.drafts'),
      text: t('confirm.drafts_warning', { n }),
      confirmLabel: t('sign_in.sign_out'),
      cancelLabel: t('cancel'),
    }
    if (n === 0 || (await site.confirm(question))) await site.logout()
  }
  return (
    <nav ref={nav} class="sidebar" aria-label={t('admin.title')}>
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
            <MenuItem icon={logout} onPick={() => void signOut()}>
              {t('sign_in.sign_out')}
            </MenuItem>
          </>
        )}
      </MenuRoot>
      <SearchButton onClick={onSearch} />
      <a class="nav-item" href="../console/">
        <Icon path={external} size={16} />
        <span>{t('admin.open_console')}</span>
      </a>
      {groups.map(({ name, icon, pages }) =>
        name ? (
          <details key={name} class="nav-group" open>
            <summary>
              <h2>
                <Icon path={icon} size={16} />
                {t(name)}
              </h2>
            </summary>
            {pages.map(page => linkTo(page))}
          </details>
        ) : (
          pages.map(page => linkTo(page, icon))
        ),
      )}
    </nav>
  )
}
