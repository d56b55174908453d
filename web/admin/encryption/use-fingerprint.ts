import { useEffect, useState } from 'preact/hooks'
import type { EndToEndView } from '../../api/types.ts'
import { useResource, useSite } from '../site/use-site.ts'

/** The fingerprint for install code and chat links. Undefined while encryption is off. */
export function useFingerprint(): string | undefined {
  const site = useSite()
  const view = useResource<EndToEndView>('end-to-end').value
  const signingKey = view?.enabled && crypto.subtle ? view.signing_key : undefined
  const [fingerprint, setFingerprint] = useState<string>()
  useEffect(() => {
    if (signingKey)
      void import('./keys.ts').then(keys => keys.trustedFingerprint(site, signingKey)).then(setFingerprint)
  }, [site, signingKey])
  return signingKey ? fingerprint : undefined
}
