import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useScreen } from '../use-screen.ts'

/** The last response, so that switching between conversations shows a name at once. */
let known = new Map<string, string>()

/** The display name of a channel account, or else its name. */
export function useAccountName(account: string): string {
  const { api } = useScreen().desk
  const [names, setNames] = useState(known)
  useEffect(() => {
    api.get<SiteResponse<'ChannelDisplayNames'>>('channel-names').then(
      response => {
        known = new Map(Object.entries(response.names ?? {}))
        setNames(known)
      },
      () => {},
    )
  }, [api, account])
  return sanitizeName(names.get(account) ?? account)
}

export function AccountName({ account }: { account: string }) {
  const name = useAccountName(account)
  return (
    <span class="wide-only">
      · <bdi>{name}</bdi>
    </span>
  )
}
