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
  return (
    <>
      <CustomerList isHidden={session !== null} onSelect={onSelect} />
      {session && (
        <CustomerDetail key={session} session={session} onSelect={onSelect} onOpenConversation={onOpenConversation} />
      )}
    </>
  )
}
