import { useEffect, useState } from 'preact/hooks'
import type { Platform } from '../../ui/channels.ts'
import { isPublicHttp } from '../../ui/http-warning.tsx'
import { Code } from '../components/code.tsx'
import { Collapsible, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './channels.css'
import { CredentialField } from './credential-field.tsx'
import { LeftOut } from './left-out.tsx'
import { MailboxSteps, type MailboxStepsProps } from './mailbox-steps.tsx'
import { PlatformTiles } from './platform-tiles.tsx'
import {
  ACCOUNTS_PATH,
  type Account,
  type Accounts,
  accountPath,
  bodyOf,
  changesServer,
  type Draft,
  draftOf,
  FIELDS,
  nameFor,
  newDraft,
  titleOf,
} from './platforms.ts'
import { ConnectionTest, Failures, LastMessage } from './status.tsx'
import { WechatMenu } from './wechat-menu.tsx'
import { useChannelWords } from './words.ts'

const POLL_MS = 2000

/** The first step of adding an account. */
export function PlatformSheet({ onPick, onClose }: { onPick: (platform: Platform) => void; onClose: () => void }) {
  const t = useWords()
  return (
    <Sheet title={t('channels.new')} isWide submitLabel={t('cancel')} onClose={onClose}>
      <PlatformTiles onPick={onPick} />
    </Sheet>
  )
}

interface AccountSheetProps {
  account: Account | null
  /** The platform of a new account. */
  platform: Platform
  onClose: () => void
}

/** Sets up one account. It stays open after saving, because the later steps need a saved account. */
export function AccountSheet({ account, platform, onClose }: AccountSheetProps) {
  const t = useChannelWords()
  const tAdmin = useWords()
  const site = useSite()
  const list = useResource<Accounts>(ACCOUNTS_PATH).value
  const [stored, setStored] = useState(account)
  const [draft, setDraft] = useState(() => (account ? draftOf(account) : newDraft(platform)))
  const [isChanged, setChanged] = useState(false)
  const saved = stored && (list?.accounts.find(each => each.name === stored.name) ?? stored)
  const change = (part: Partial<Draft>) => {
    setDraft({ ...draft, ...part })
    setChanged(true)
  }
  const save = async (next = draft) => {
    const name = saved?.name ?? nameFor(next, list?.accounts.map(each => each.name) ?? [])
    const result = await site.write<Account>('PUT', accountPath(name), bodyOf(next, name, saved))
    setStored(result)
    setDraft(draftOf(result))
    setChanged(false)
  }
  useEffect(() => {
    const timer = setInterval(() => document.hidden || site.load(ACCOUNTS_PATH), POLL_MS)
    return () => clearInterval(timer)
  }, [site])
  const isNewMailbox = !saved && draft.platform === 'email'
  const title = `${saved ? titleOf(saved) : tAdmin('channels.new')} · ${t(`channel.${draft.platform}`)}`
  return (
    <Sheet
      title={isNewMailbox ? tAdmin('setup.connect_mailbox') : title}
      isWide
      staysOpen
      isChanged={isChanged}
      onClose={onClose}
      {...((isChanged || !saved) && { save: () => save() })}
    >
      <TextField
        label={t('channel_account.name')}
        hint={t('channel_account.name_hint')}
        required={!saved}
        placeholder={saved?.name ?? ''}
        maxLength={64}
        value={draft.display_name}
        onText={display_name => change({ display_name })}
      />
      {saved && <Switch label={t('channel_account.enabled')} isOn={draft.on} onSwitch={on => change({ on })} />}
      {saved && <Failures account={saved} />}
      {saved && <LeftOut account={saved} />}
      <Steps
        draft={draft}
        change={change}
        saved={saved}
        isChanged={isChanged}
        onTrust={trusted_authserv => save({ ...draft, fields: { ...draft.fields, trusted_authserv } })}
      />
      {draft.platform === 'wechat' && (
        <WechatMenu menu={draft.menu} onChange={menu => change({ menu })} saved={isChanged ? null : saved} />
      )}
      <Options draft={draft} change={change} hasProxy={list?.has_proxy ?? false} />
    </Sheet>
  )
}

interface DraftProps {
  draft: Draft
  change: (part: Partial<Draft>) => void
}

function Steps(props: MailboxStepsProps) {
  const { draft, change, saved, isChanged } = props
  const t = useChannelWords()
  const site = useSite()
  const { platform, fields } = draft
  if (platform === 'email') return <MailboxSteps {...props} />
  const saveFirst = <p class="muted">{t('channel_account.save_first')}</p>
  return (
    <ol class="channel-steps">
      <li>
        <h3>{t('channel_account.credentials')}</h3>
        <p>{t(`credential_help.${platform}`)}</p>
        <div class="two-columns">
          {FIELDS[platform].map(field => (
            <CredentialField
              key={`${platform} ${field.name}`}
              field={field}
              value={fields[field.name]}
              isStored={saved?.secrets.includes(field.name) ?? false}
              isOutdated={saved !== null && changesServer(draft, saved)}
              onChange={value => change({ fields: { ...fields, [field.name]: value } })}
            />
          ))}
        </div>
        {platform === 'api' && (
          <Switch
            label={t('channel_account.link_users')}
            hint={t('channel_account.link_users_hint')}
            isOn={fields.link_users === 'on'}
            onSwitch={isOn => change({ fields: { ...fields, link_users: isOn ? 'on' : '' } })}
          />
        )}
      </li>
      <li>
        <h3>{t('channel_account.connect')}</h3>
        {platform === 'wechat' && (
          <p>
            <span class="tag warn">{t('wechat_menu.before')}</span> {t('wechat_menu.warning')}
          </p>
        )}
        {saved ? <p>{t(`connect_help.${platform}`)}</p> : saveFirst}
        {saved && (
          <>
            <p class="label">{t('channel_account.callback')}</p>
            <Code text={`${site.api.nodes[0]}${saved.callback_path.slice(1)}`} label={t('channel_account.callback')} />
          </>
        )}
      </li>
      <li>
        <h3>{t('channel_account.check')}</h3>
        {saved &&
          (isChanged ? (
            saveFirst
          ) : (
            <ConnectionTest account={saved} onPick={open_kfid => change({ fields: { ...fields, open_kfid } })} />
          ))}
      </li>
      <li>
        <h3>{t('channel_account.first_message')}</h3>
        {saved && !saved.received_ms && <p>{t('channel_account.first_message_hint')}</p>}
        <div role="status">{saved && <LastMessage account={saved} />}</div>
      </li>
    </ol>
  )
}

function Options({ draft, change, hasProxy }: DraftProps & { hasProxy: boolean }) {
  const t = useChannelWords()
  const hasWelcome = draft.platform === 'wechat' || draft.platform === 'wecom'
  const hasApi = draft.platform !== 'email' && draft.platform !== 'api'
  return (
    <>
      <Collapsible title={t('channel_account.texts')}>
        {([...(hasWelcome ? ['welcome' as const] : []), 'handoff', 'away', 'rating'] as const).map(kind => (
          <TextField
            key={kind}
            label={t(`channel_account.${kind}`)}
            hint={t(`channel_account.${kind}_hint`)}
            isMultiline
            rows={2}
            maxBytes={1024}
            value={draft[`${kind}_text`]}
            onText={text => change({ [`${kind}_text`]: text })}
          />
        ))}
      </Collapsible>
      {hasApi && (
        <Collapsible title={t('channel_account.advanced')} isOpen={isPublicHttp(draft.base_url)}>
          <TextField
            label={t('channel_account.base_url')}
            hint={t('channel_account.base_url_hint')}
            type="url"
            receivesSecrets
            maxBytes={1024}
            value={draft.base_url}
            onText={base_url => change({ base_url })}
          />
          {(hasProxy || draft.use_proxy) && (
            <Switch
              label={t('channel_account.proxy')}
              hint={t('channel_account.proxy_hint')}
              isOn={draft.use_proxy}
              onSwitch={use_proxy => change({ use_proxy })}
            />
          )}
        </Collapsible>
      )}
    </>
  )
}
