import { useEffect, useState } from 'preact/hooks'
import { fetchOffer, jsonRequest, type SignInOffer } from '../../api/sign-in.ts'
import { goToProvider } from '../../api/sso-flow.ts'
import { requestAnyNode } from '../../protocol/api.ts'
import { SignInButton } from './sign-in-button.tsx'
import { useSignInWords } from './words.ts'

const TYPING_PAUSE_MS = 250

/** Offers the site's single sign-on provider, if it has one. */
export function SsoButton({ nodes, site }: { nodes: readonly string[]; site: string }) {
  const t = useSignInWords()
  const [offer, setOffer] = useState<SignInOffer | null>(null)
  useEffect(() => {
    setOffer(null)
    if (!site) return
    let isCurrent = true
    const load = () =>
      fetchOffer(nodes, site).then(
        found => isCurrent && setOffer(found),
        () => {},
      )
    const timer = setTimeout(load, TYPING_PAUSE_MS)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [site])
  if (!offer?.sso_label) return null
  const start = async () => {
    const started = await requestAnyNode(nodes, `sites/${encodeURIComponent(site)}/sso`, jsonRequest({}))
    goToProvider(await started.json())
  }
  return (
    <>
      <SignInButton label={t('sso.sign_in', { name: offer.sso_label })} onClick={start} />
      {offer.sso_required && <p class="hint">{t('sso.only_owners')}</p>}
    </>
  )
}
