import { useState } from 'preact/hooks'
import type { Platform } from '../../ui/channels.ts'
import { EditableList } from '../components/editable-list.tsx'
import { useWords } from '../words.ts'
import { AccountSheet, PlatformSheet } from './account-sheet.tsx'
import './channels.css'
import { PlatformTiles } from './platform-tiles.tsx'
import { ACCOUNTS_PATH, type Account, type Accounts, accountPath, listName, titleOf } from './platforms.ts'
import { AccountProblems, LastMessage, ProblemTags } from './status.tsx'
import { isFailing } from './status-texts.ts'
import { useChannelWords } from './words.ts'

/** The site's accounts on messaging platforms. */
export function Channels() {
  const t = useWords()
  const [picked, pick] = useState<Platform | null>(null)
  return (
    <EditableList<Accounts, Account>
      description="channels.description"
      addLabel="channels.new"
      path={ACCOUNTS_PATH}
      rows={({ accounts }) => accounts.filter(({ platform }) => platform !== 'email')}
      nameOf={listName}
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
    >
      <a class="btn ghost small" href="#mail">
        {t('channels.mailboxes')}
      </a>
    </EditableList>
  )
}

function AccountRow({ account }: { account: Account }) {
  const t = useChannelWords()
  const { platform, on } = account
  return (
    <div class="channel-row">
      <p>
        <b dir="auto">{titleOf(account)}</b> <span class="tag">{t(`channel.${platform}`)}</span>{' '}
        {on && platform === 'wecom' && !account.fields.open_kfid && (
          <span class="tag warn">{t('channel_account.unfinished')}</span>
        )}
        {on && !isFailing(account) && account.received_ms !== null && (
          <span class="tag ok">{t('channel_account.active')}</span>
        )}{' '}
        <ProblemTags account={account} />
      </p>
      {on && <LastMessage account={account} />}
      <AccountProblems account={account} />
    </div>
  )
}
