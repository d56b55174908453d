import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import type { ConversationView } from '../../api/types.ts'
import { useScreen } from '../use-screen.ts'

export type Customer = SiteResponse<'Customer'>

/** The customer that a session belongs to. Null while it loads or if that fails: the session has its own details. */
export function useCustomer({ session, attributes }: ConversationView, revision: unknown) {
  const { api } = useScreen().desk
  const [loaded, setLoaded] = useState<{ session: string; customer: Customer } | null>(null)
  const setCustomer = (customer: Customer) => setLoaded({ session, customer })
  useEffect(() => {
    let isWanted = true
    api.get<Customer>(`customers/${session}`).then(
      customer => isWanted && setCustomer(customer),
      () => isWanted && setLoaded(null),
    )
    return () => {
      isWanted = false
    }
  }, [session, JSON.stringify(attributes.visitor), revision])
  return [loaded?.session === session ? loaded.customer : null, setCustomer] as const
}
