import { lazy } from '../ui/lazy.tsx'
import { isAdmin } from './permissions.ts'
import { useDesk } from './use-screen.ts'

const Banner = lazy(() => import('./channel/parts.ts').then(file => file.BrokenMailboxBanner))

/** Shows an admin that a mailbox is broken. */
export function MailboxNotice() {
  const { me, isSeatLoaded } = useDesk()
  return isSeatLoaded && isAdmin(me.role) ? <Banner /> : null
}
