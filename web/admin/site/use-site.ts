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

/** Fetches an API path, and renders again when its value changes. A null path fetches nothing. */
export function useResource<Value>(path: string | null): Resource<Value> {
  const site = useSite()
  const [, rerender] = useState(0)
  useEffect(() => {
    if (path === null) return
    const unsubscribe = site.subscribe(path, () => rerender(count => count + 1))
    void site.load(path)
    return unsubscribe
  }, [site, path])
  return site.getCached<Value>(path ?? '')
}

/** Runs a request that may fail, and tracks its state and error. If `work` resolves to false, it counts as canceled. */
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

/** While `isChanged` is true, leaving the page or the section asks for confirmation. */
export function useUnsavedWarning(isChanged: boolean): void {
  const site = useSite()
  const formId = useMemo(() => Symbol('unsaved'), [])
  useEffect(() => {
    if (isChanged) site.unsaved.add(formId)
    return () => void site.unsaved.delete(formId)
  }, [site, formId, isChanged])
}
