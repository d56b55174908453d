import { check } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Warning } from '../../ui/warning.tsx'
import { type Account, titleOf } from '../channels/platforms.ts'
import { ErrorMessage, SaveIndicator } from '../components/feedback.tsx'
import { RowSwitch, SelectField } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { delayChoices, delayText, MAIL_PATH, type MailSettings, MISSED_AFTER_S, optionalEmails } from './settings.ts'
import { useEmailWords } from './words.ts'

interface Props {
  settings: MailSettings
  /** The mailboxes that can be the default. */
  senders: readonly Account[]
}

/** The emails that are not replies to tickets. Each change is saved at once. */
export function OtherEmail({ settings, senders }: Props) {
  const t = useEmailWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const save = (body: Partial<MailSettings>) => void act(() => site.write('PUT', MAIL_PATH, body))
  const optional = optionalEmails(settings)
  const setDelay = (missed_after_s: number) => {
    // The unsubscribe link needs a URL.
    const needsUrl = missed_after_s > 0 && !settings.base_url
    save({ ...optional, missed_after_s, ...(needsUrl && { base_url: site.api.nodes[0] ?? '' }) })
  }
  const delay_s = optional.missed_after_s
  const options = senders.map(account => [account.name, titleOf(account)] as const)
  const isListed = senders.some(({ name }) => name === settings.mailbox)
  return (
    <section class="other-email">
      <SectionTitle text={t('mail.other')}>
        <SaveIndicator state={state} />
        {senders.length > 0 && (
          <SelectField
            label={t('mail.mailbox')}
            value={settings.mailbox}
            options={isListed ? options : [[settings.mailbox, settings.mailbox || t('mail.built_in')], ...options]}
            onPick={mailbox => save({ mailbox })}
          />
        )}
      </SectionTitle>
      {settings.can_send ? (
        <p class="description">{t(settings.mailbox ? 'mail.other_hint' : 'mail.other_built_in')}</p>
      ) : (
        <Warning>{t('mail.cannot_send')}</Warning>
      )}
      <ErrorMessage problem={problem} />
      <ul class="email-box">
        <li class="email-row switch-row">
          <div>
            <p>{t('mail.missed')}</p>
            <p class="hint">{t('mail.missed_hint')}</p>
          </div>
          {delay_s > 0 && (
            <SelectField
              label={t('mail.delay')}
              isLabelHidden
              value={String(delay_s)}
              options={delayChoices(delay_s).map(choice => {
                const { key, n } = delayText(choice)
                return [String(choice), t(key, { n })] as const
              })}
              onPick={choice => setDelay(Number(choice))}
            />
          )}
          <RowSwitch
            label={t('mail.missed')}
            isOn={delay_s > 0}
            onSwitch={isOn => setDelay(isOn ? MISSED_AFTER_S : 0)}
          />
        </li>
        {(['customers', 'teammates'] as const).map(whom => (
          <li key={whom} class="email-row">
            <div>
              <p>{t(`mail.to_${whom}`)}</p>
              <p class="hint">{t(`mail.to_${whom}_hint`)}</p>
            </div>
            <span class="always-on muted">
              <Icon path={check} size={14} />
              {t('mail.always_on')}
            </span>
          </li>
        ))}
      </ul>
    </section>
  )
}
