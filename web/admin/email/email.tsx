import { useEffect } from 'preact/hooks'
import { mail } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { AccountSheet } from '../channels/account-sheet.tsx'
import { ACCOUNTS_PATH, type Account, type Accounts, accountPath, listName } from '../channels/platforms.ts'
import { EditableList } from '../components/editable-list.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { Advanced } from './advanced.tsx'
import './email.css'
import { BuiltInAccount, MailboxRow } from './mailbox-row.tsx'
import { OtherEmail } from './other-email.tsx'
import { Queue } from './queue.tsx'
import { canBeDefault, isMailbox, MAIL_PATH, type MailSettings } from './settings.ts'
import { useEmailWords } from './words.ts'

/** The site's mailboxes, and all other email that it sends through them. */
export function Email() {
  const site = useSite()
  const accounts = useResource<Accounts>(ACCOUNTS_PATH).value?.accounts
  const resource = useResource<MailSettings>(MAIL_PATH)
  const mailboxes = accounts?.filter(isMailbox) ?? []
  const senders = mailboxes.filter(canBeDefault)
  // The default mailbox depends on which mailboxes can send.
  useEffect(() => {
    if (accounts) void site.load(MAIL_PATH)
  }, [accounts && senders.map(({ name }) => name).join()])
  return (
    <>
      <EditableList<Accounts, Account>
        description="mail.description"
        addLabel="setup.connect_mailbox"
        path={ACCOUNTS_PATH}
        rows={list => list.accounts.filter(isMailbox)}
        nameOf={listName}
        searchTextOf={({ fields }) => fields.address ?? ''}
        pathOf={({ name }) => accountPath(name)}
        removeWarning="channels.remove_warning"
        renderRow={account => <MailboxRow account={account} settings={resource.value} />}
        empty={add => <FirstMailbox onAdd={add} />}
        edit={(account, onClose) => <AccountSheet account={account} platform="email" onClose={onClose} />}
      />
      {accounts && (
        <AsyncContent path={MAIL_PATH} resource={resource}>
          {settings => {
            const hasEmail = mailboxes.length > 0 || settings.can_send
            return (
              <>
                <BuiltInAccount settings={settings} />
                {hasEmail && <OtherEmail settings={settings} senders={senders} />}
                {/* Messaging apps also use the Everdesk URL, for links to files. */}
                {(hasEmail || accounts.length > 0) && (
                  <div class="email-box">
                    {hasEmail && <Queue />}
                    <Advanced settings={settings} etag={resource.etag} />
                  </div>
                )}
              </>
            )
          }}
        </AsyncContent>
      )}
    </>
  )
}

function FirstMailbox({ onAdd }: { onAdd: () => void }) {
  const t = useEmailWords()
  return (
    <div class="email-box">
      <div class="email-row">
        <Icon path={mail} />
        <div>
          <h2>{t('mail.first')}</h2>
          <p class="hint">{t('mail.first_hint')}</p>
        </div>
        <button type="button" class="btn primary" onClick={onAdd}>
          {t('setup.connect_mailbox')}
        </button>
      </div>
    </div>
  )
}
