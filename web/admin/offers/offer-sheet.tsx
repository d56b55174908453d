import { useState } from 'preact/hooks'
import { useMailboxWords } from '../channels/mailbox-words.ts'
import { titleOf } from '../channels/platforms.ts'
import { SelectField, Switch } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { acceptOffers, type Offer } from './offers.ts'

interface Props {
  offers: readonly Offer[]
  /** Receives the offers that were switched off, once the others are saved. */
  onDecline: (offers: readonly Offer[]) => void
  onClose: () => void
}

export function OfferSheet({ offers, onDecline, onClose }: Props) {
  const t = useMailboxWords()
  const tAdmin = useWords()
  const site = useSite()
  const [chosen, setChosen] = useState(offers)
  const senders = offers.find(({ setting }) => setting === 'missed_replies')?.mailboxes ?? []
  const [sender, setSender] = useState(senders[0]?.name ?? '')
  const save = async () => {
    await acceptOffers(site, chosen, sender)
    onDecline(offers.filter(offer => !chosen.includes(offer)))
  }
  const textsOf = ({ setting, mailboxes }: Offer) => {
    if (setting === 'ownership') return { label: tAdmin('routing.ownership'), hint: tAdmin('routing.ownership_hint') }
    if (setting === 'missed_replies') return { label: t('offer.missed_replies'), hint: t('offer.missed_replies_hint') }
    const names = new Intl.ListFormat(t.locale).format(mailboxes.map(titleOf))
    return {
      label: t(`mailbox.${setting}`),
      hint: t('offer.for_mailboxes', { hint: t(`mailbox.${setting}_hint`), names }),
    }
  }
  return (
    <Sheet title={t('offer.title')} save={save} onClose={onClose}>
      <p class="description">{t('offer.description')}</p>
      {offers.map(offer => (
        <Switch
          key={offer.setting}
          {...textsOf(offer)}
          isOn={chosen.includes(offer)}
          onSwitch={isOn => setChosen(isOn ? [...chosen, offer] : chosen.filter(each => each !== offer))}
        />
      ))}
      {chosen.some(({ setting }) => setting === 'missed_replies') && (
        <SelectField
          label={tAdmin('mail.mailbox')}
          value={sender}
          options={senders.map(account => [account.name, titleOf(account)] as const)}
          onPick={setSender}
        />
      )}
    </Sheet>
  )
}
