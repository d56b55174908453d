import { useState } from 'preact/hooks'
import type { Platform } from '../../ui/channels.ts'
import { EditableList } from '../components/editable-list.tsx'
import { AccountSheet, PlatformSheet } from './account-sheet.tsx'
import './channels.css'
import { PlatformTiles } from './platform-tiles.tsx'
import { ACCOUNTS_PATH, type Account, type Accounts, accountPath, titleOf } from './platforms.ts'
import { LastError, LastMessage, RefusedCallbacks, SignInWarning } from './status.tsx'
import { useChannelWords } from './words.ts'

/** If an error persists, a retry reports it again within this time. */
const ERROR_REPEATS_MS = 900_000

/** The site's accounts on messaging platforms. */
export function Channels() {
  const [picked, pick] = useState<Platform | null>(null)
  return (
    <EditableList<Accounts, Account>
      title="nav.channels"
      description="channels.description"
      addLabel="channels.new"
      path={ACCOUNTS_PATH}
      rows={({ accounts }) => accounts}
      nameOf={account => (account.display_name ? `${account.display_name} (${account.name})` : account.name)}
      pathOf={({ name }) => accountPath(name)}
      removeWarning="channels.remove_warning"
      renderRow={account => <AccountRow account={account} />}
      empty={add => (
        <PlatformTiles
          onPick={platform => {
            pick(platform)
            add()
          }}
        />
      )}
      edit={(account, onClose) => {
        const close = () => {
          pick(null)
          onClose()
        }
        return account || picked ? (
          <AccountSheet account={account} platform={picked ?? 'wechat'} onClose={close} />
        ) : (
          <PlatformSheet onPick={pick} onClose={close} />
        )
      }}
    />
  )
}

function AccountRow({ account }: { account: Account }) {
  const t = useChannelWords()
  const { platform, on, error, failures, left_out } = account
  const isFailing = !!error && (Date.now() - error.at_ms < ERROR_REPEATS_MS || (account.received_ms ?? 0) < error.at_ms)
  return (
    <div class="channel-row">
      <p>
        <b dir="auto">{titleOf(account)}</b> <span class="tag">{t(`channel.${platform}`)}</span>{' '}
        {!on && <span class="tag warn">{t('channel_account.off')}</span>}
        {on && platform === 'wecom' && !account.fields.open_kfid && (
          <span class="tag warn">{t('channel_account.unfinished')}</span>
        )}
        {on && isFailing && <span class="tag danger">{t('channel_account.failing')}</span>}
        {on && !isFailing && account.received_ms !== null && <span class="tag ok">{t('channel_account.active')}</span>}{' '}
        {failures.length > 0 && (
          <span class="tag danger">{t('channel_account.failed_count', { n: failures.length })}</span>
        )}{' '}
        {left_out?.length > 0 && <span class="tag">{t('channel_account.left_out_count', { n: left_out.length })}</span>}
      </p>
      {on && <LastMessage account={account} />}
      <SignInWarning account={account} />
      <LastError account={account} />
      <RefusedCallbacks account={account} />
    </div>
  )
}
