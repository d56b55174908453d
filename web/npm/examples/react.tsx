import { boot, everdesk, on } from '@everdesk/widget'
import { useEffect, useState } from 'react'

/** A custom button that replaces the bubble and shows the number of unread messages. */
export function HelpButton({ site }: { site: string }) {
  const [unread, setUnread] = useState(0)

  useEffect(() => {
    boot('https://chat.example/', { site, hidden: true })
    return on('unread', ({ count }) => setUnread(count))
  }, [site])

  return (
    <button type="button" onClick={() => everdesk('toggle')}>
      Help {unread > 0 && `(${unread})`}
    </button>
  )
}
