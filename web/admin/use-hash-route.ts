import { useEffect, useRef, useState } from 'preact/hooks'
import { sectionAt } from './sections.ts'
import { useSite } from './site/use-site.ts'
import { useWords } from './words.ts'

/** The section that is open. With changes that are not saved, another address waits until somebody has said what becomes of them. */
export function useHashRoute(): string {
  const site = useSite()
  const say = useWords()
  const read = () => sectionAt(location.hash, site.role)
  const [shown, show] = useState(read)
  const now = useRef(shown)
  useEffect(() => {
    const open = (id: string) => {
      now.current = id
      show(id)
    }
    const follow = async () => {
      const next = read()
      if (next === now.current) return
      if (site.unsaved.size === 0) return open(next)
      history.replaceState(null, '', `#${now.current}`)
      const isLeaving = await site.confirm({
        title: say('ask.leave'),
        text: say('ask.leave_why'),
        go: say('ask.drop'),
        stay: say('ask.stay'),
      })
      if (!isLeaving) return
      history.replaceState(null, '', `#${next}`)
      open(next)
    }
    const stay = (event: BeforeUnloadEvent) => {
      if (site.unsaved.size > 0) event.preventDefault()
    }
    addEventListener('hashchange', follow)
    addEventListener('beforeunload', stay)
    return () => {
      removeEventListener('hashchange', follow)
      removeEventListener('beforeunload', stay)
    }
  }, [site, say])
  return shown
}
