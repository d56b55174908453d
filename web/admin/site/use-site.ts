import { createContext } from 'preact'
import { useContext, useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { type Problem, toProblem } from './problem.ts'
import type { Resource, Site } from './site.ts'

export const SiteContext = createContext<Site | null>(null)

export function useSite(): Site {
  const site = useContext(SiteContext)
  if (!site) throw new Error('useSite must be called inside SiteContext')
  return site
}

/** What a path of the API answers, fetched when first needed and rendered again when it changes. Null fetches nothing. */
export function useResource<Value>(path: string | null): Resource<Value> {
  const site = useSite()
  const [, draw] = useState(0)
  useEffect(() => {
    if (path === null) return
    const stop = site.subscribe(path, () => draw(count => count + 1))
    void site.load(path)
    return stop
  }, [site, path])
  return site.getCached<Value>(path ?? '')
}

/** Does something that nodes may refuse, and tells how it went. Work that answers false was not done: somebody thought better of it. */
export function useAction() {
  const [problem, setProblem] = useState<Problem | null>(null)
  const [state, setState] = useState<'idle' | 'busy' | 'done'>('idle')
  const isBusy = useRef(false)
  const act = async (work: () => Promise<unknown>): Promise<boolean> => {
    if (isBusy.current) return false
    isBusy.current = true
    setState('busy')
    setProblem(null)
    try {
      const isDone = (await work()) !== false
      setState(isDone ? 'done' : 'idle')
      return isDone
    } catch (error) {
      setProblem(await toProblem(error))
      setState('idle')
      return false
    } finally {
      isBusy.current = false
    }
  }
  return { act, problem, state, clear: () => setProblem(null) }
}

/** While `isChanged`, leaving the page or its section asks first. */
export function useUnsavedWarning(isChanged: boolean): void {
  const site = useSite()
  const mark = useMemo(() => Symbol('unsaved'), [])
  useEffect(() => {
    if (isChanged) site.unsaved.add(mark)
    return () => void site.unsaved.delete(mark)
  }, [site, mark, isChanged])
}
