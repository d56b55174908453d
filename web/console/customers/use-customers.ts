import { useEffect, useRef, useState } from 'preact/hooks'
import { useScreen } from '../use-screen.ts'
import { type Customer, fetchCustomers } from './customer.ts'

const TYPING_PAUSE_MS = 200

export interface Results {
  /** The query for which the customers were found. They stay visible while the next one loads. */
  query: string
  customers: readonly Customer[]
  next: string | null
  isPartial: boolean
  status: 'loading' | 'done' | 'failed'
}

const NO_RESULTS: Results = { query: '', customers: [], next: null, isPartial: false, status: 'loading' }

/** Up to `limit` customers that match `query`, from the cursor `after`. A new `revision` reloads them. */
export function useCustomers(query: string, after: string | null, limit: number, revision = 0): Results {
  const { api } = useScreen().desk
  const [results, setResults] = useState(NO_RESULTS)
  const lastQuery = useRef(query)
  useEffect(() => {
    let isWanted = true
    const load = async () => {
      let found: Results = { ...NO_RESULTS, next: after }
      // A node searches a limited number of customers per request, so filling a page can take several requests.
      while (found.status === 'loading') {
        const page = await fetchCustomers(api, query, found.next, limit - found.customers.length).catch(() => null)
        if (!isWanted) return
        if (!page) return setResults({ ...NO_RESULTS, status: 'failed' })
        const customers = [...found.customers, ...page.customers]
        const status = page.next === null || customers.length >= limit ? 'done' : 'loading'
        found = { query, customers, next: page.next, isPartial: found.isPartial || page.partial, status }
        setResults(found)
      }
    }
    setResults(before => ({ ...before, status: 'loading' }))
    const timer = setTimeout(load, query === lastQuery.current ? 0 : TYPING_PAUSE_MS)
    lastQuery.current = query
    return () => {
      isWanted = false
      clearTimeout(timer)
    }
  }, [api, query, after, limit, revision])
  return results
}
