import { useLayoutEffect, useState } from 'preact/hooks'
import { search } from '../ui/console-icons.ts'
import { Icon } from '../ui/icon.tsx'
import { keyLabels } from '../ui/keys.ts'
import { lazy } from '../ui/lazy.tsx'
import { useWords } from './words.ts'

const SearchDialog = lazy(() => import('./search/search-dialog.tsx').then(file => file.SearchDialog))

/** Finds any section or setting by name or keyword. */
export function SettingSearch() {
  const t = useWords()
  const [isOpen, setOpen] = useState(false)
  useLayoutEffect(() => {
    const open = (event: KeyboardEvent) => {
      if (!(event.ctrlKey || event.metaKey) || event.key.toLowerCase() !== 'k') return
      event.preventDefault()
      if (!document.querySelector('dialog[open]')) setOpen(true)
    }
    void SearchDialog.preload()
    addEventListener('keydown', open)
    return () => removeEventListener('keydown', open)
  }, [])
  return (
    <>
      <button type="button" class="search-button" onClick={() => setOpen(true)}>
        <Icon path={search} size={16} />
        <span>{t('admin.search')}</span>
        <kbd>{keyLabels('ctrl k').join(' ')}</kbd>
      </button>
      {isOpen && <SearchDialog onClose={() => setOpen(false)} />}
    </>
  )
}
