import { useLayoutEffect } from 'preact/hooks'
import { search } from '../ui/console-icons.ts'
import { Icon } from '../ui/icon.tsx'
import { keyLabels } from '../ui/keys.ts'
import { lazy } from '../ui/lazy.tsx'
import { useWords } from './words.ts'

const SearchDialog = lazy(() => import('./search/search-dialog.tsx').then(file => file.SearchDialog))

/**
 * Finds any section or setting by name or keyword. Render it outside the navigation, which a narrow window hides: a
 * hidden modal dialog blocks the page.
 */
export function SettingSearch({ isOpen, setOpen }: { isOpen: boolean; setOpen: (isOpen: boolean) => void }) {
  useLayoutEffect(() => {
    const open = (event: KeyboardEvent) => {
      if (!(event.ctrlKey || event.metaKey) || event.key.toLowerCase() !== 'k') return
      event.preventDefault()
      if (!document.querySelector('dialog[open]')) setOpen(true)
    }
    void SearchDialog.preload()
    addEventListener('keydown', open)
    return () => removeEventListener('keydown', open)
  }, [setOpen])
  return isOpen ? <SearchDialog onClose={() => setOpen(false)} /> : null
}

export function SearchButton({ onClick }: { onClick: () => void }) {
  const t = useWords()
  return (
    <button type="button" class="search-button" onClick={onClick}>
      <Icon path={search} size={16} />
      <span>{t('admin.search')}</span>
      <kbd>{keyLabels('ctrl k').join(' ')}</kbd>
    </button>
  )
}
