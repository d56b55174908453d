import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useScreen } from '../use-screen.ts'

const FRESH_MS = 60_000

/** The last response, so that switching between conversations shows a name at once. */
let known = new Map<string, string>()
const requests = new WeakMap<SiteApi, { at: number; done: Promise<void> }>()

/** All the components that show a name share one request a minute. A failed one is repeated by the next of them. */
function load(api: SiteApi): Promise<void> {
  const last = requests.get(api)
  if (last && Date.now() - last.at < FRESH_MS) return last.done
  const done = api.get<SiteResponse<'ChannelDisplayNames'>>('channel-names').then(
    ({ names }) => {
      known = new Map(Object.entries(names ?? {}))
    },
    () => void requests.delete(api),
  )
  requests.set(api, { at: Date.now(), done })
  return done
}

/** The display name of a channel account, or else its name. */
export function useAccountName(account: string): string {
  const { api } = useScreen().desk
  const [names, setNames] = useState(known)
  useEffect(() => void load(api).then(() => setNames(known)), [api, account])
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
