import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { useMailboxWords } from '../channels/mailbox-words.ts'
import { ACCOUNTS_PATH, type Accounts } from '../channels/platforms.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { OfferSheet } from './offer-sheet.tsx'
import { type MailSettings, type Offer, offersFor } from './offers.ts'

/** Offers an existing site the settings that a new one has. This browser remembers which ones were declined. */
export function OfferBanner() {
  const t = useMailboxWords()
  const [declined, decline] = useDeclined()
  const [opened, open] = useState<readonly Offer[] | null>(null)
  const accounts = useResource<Accounts>(ACCOUNTS_PATH).value?.accounts ?? []
  const rules = useResource<SiteResponse<'Rules'>>(accounts.length > 0 ? 'rules' : null).value
  const mail = useResource<MailSettings>(accounts.length > 0 ? 'mail' : null).value
  const all = rules && mail ? offersFor(rules.ticket_ownership, accounts, mail) : []
  const offers = all.filter(({ setting }) => !declined.includes(setting))
  return (
    <>
      {offers.length > 0 && (
        <section class="offer-banner" aria-label={t('offer.title')}>
          <p>{t('offer.count', { n: offers.length })}</p>
          <button type="button" class="btn small primary" onClick={() => open(offers)}>
            {t('offer.review')}
          </button>
          <button type="button" class="btn small" onClick={() => decline(offers)}>
            {t('offer.decline')}
          </button>
        </section>
      )}
      {opened && <OfferSheet offers={opened} onDecline={decline} onClose={() => open(null)} />}
    </>
  )
}

function useDeclined() {
  const key = `everdesk.declined-settings.${useSite().account.site}`
  const [declined, setDeclined] = useState(() => {
    try {
      return localStorage.getItem(key)?.split(',') ?? []
    } catch {
      return []
    }
  })
  const decline = (offers: readonly Offer[]) => {
    const next = [...declined, ...offers.map(({ setting }) => setting)]
    setDeclined(next)
    try {
      localStorage.setItem(key, next.join(','))
    } catch {
      // The browser blocks storage, so the offer returns after a reload.
    }
  }
  return [declined, decline] as const
}
