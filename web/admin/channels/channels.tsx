import { EditableList } from '../components/editable-list.tsx'
import { AccountSheet } from './account-sheet.tsx'
import './channels.css'
import { ACCOUNTS, type Account, type Accounts, accountPath } from './platforms.ts'
import { LastError, LastMessage } from './status.tsx'
import { useChannelWords } from './words.ts'

/** The site's accounts on messaging platforms. */
export function Channels() {
  return (
    <EditableList<Accounts, Account>
      title="nav.channels"
      about="channels.about"
      one="channels.one"
      path={ACCOUNTS}
      rows={({ accounts }) => accounts}
      nameOf={({ name }) => name}
      pathOf={({ name }) => accountPath(name)}
      removing="channels.remove_why"
      draw={account => <AccountRow account={account} />}
      edit={(account, onClose) => <AccountSheet account={account} onClose={onClose} />}
    />
  )
}

function AccountRow({ account }: { account: Account }) {
  const say = useChannelWords()
  const { name, platform, on, error, failures } = account
  return (
    <div class="channel-row">
      <p>
        <b>{name}</b> <span class="tag">{say(`channel.${platform}`)}</span>{' '}
        {!on && <span class="tag warn">{say('account.off')}</span>}
        {on && error && <span class="tag danger">{say('account.failing')}</span>}
        {on && !error && account.received_ms !== null && <span class="tag ok">{say('account.active')}</span>}{' '}
        {failures.length > 0 && <span class="tag danger">{say('account.failed_count', { n: failures.length })}</span>}
      </p>
      {on && <LastMessage account={account} />}
      <LastError account={account} />
    </div>
  )
}
