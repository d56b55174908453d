import { useEffect, useState } from 'preact/hooks'
import '../visitor/visitor.css'
import { CustomerDetail } from './customer-detail.tsx'
import { CustomerList } from './customer-list.tsx'
import './customers.css'

interface Props {
  /** The customer to show, or null to show the list. */
  session: string | null
  onSelect(session: string | null): void
  onOpenConversation(session: string): void
}

/** The list of customers, or one customer. The list stays mounted, so that it keeps its search and its page. */
export function CustomersPage({ session, onSelect, onOpenConversation }: Props) {
  const [hasErased, setHasErased] = useState(false)
  useEffect(() => {
    if (session) setHasErased(false)
  }, [session])
  const onErased = () => {
    setHasErased(true)
    onSelect(null)
  }
  return (
    <>
      <CustomerList isHidden={session !== null} hasErased={hasErased} onSelect={onSelect} />
      {session && (
        <CustomerDetail
          key={session}
          session={session}
          onSelect={onSelect}
          onErased={onErased}
          onOpenConversation={onOpenConversation}
        />
      )}
    </>
  )
}
