import { useEffect, useRef, useState } from 'preact/hooks'
import { CUSTOMERS_URL, sectionForHash } from './sections.ts'
import { useSite } from './site/use-site.ts'
import { useWords } from './words.ts'

/** Returns the open section. If there are unsaved changes, navigation waits until the user confirms discarding them. */
export function useHashRoute(): string {
  const site = useSite()
  const t = useWords()
  const read = () => {
    // Release 0.5.0 exported and erased customers at this address.
    if (location.hash === '#visitors') location.replace(CUSTOMERS_URL)
    return sectionForHash(location.hash, site.role)
  }
  const [section, setSection] = useState(read)
  const currentId = useRef(section)
  useEffect(() => {
    const open = (id: string) => {
      currentId.current = id
      setSection(id)
    }
    const onHashChange = async () => {
      const next = read()
      if (next === currentId.current) return
      if (site.unsaved.size === 0) return open(next)
      history.replaceState(null, '', `#${currentId.current}`)
      const isLeaving = await site.confirm({
        title: t('confirm.leave'),
        text: t('confirm.leave_warning'),
        confirmLabel: t('confirm.discard'),
        cancelLabel: t('confirm.keep_editing'),
      })
      if (!isLeaving) return
      history.replaceState(null, '', `#${next}`)
      open(next)
    }
    const onBeforeUnload = (event: BeforeUnloadEvent) => {
      if (site.unsaved.size > 0) event.preventDefault()
    }
    addEventListener('hashchange', onHashChange)
    addEventListener('beforeunload', onBeforeUnload)
    return () => {
      removeEventListener('hashchange', onHashChange)
      removeEventListener('beforeunload', onBeforeUnload)
    }
  }, [site, t])
  return section
}
