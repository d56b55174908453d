import { useState } from 'preact/hooks'
import { Code } from '../components/code.tsx'
import { Collapsible, SelectField, Switch, TextField } from '../components/form.tsx'
import { CredentialField } from './credential-field.tsx'
import { MailboxBacklog } from './mailbox-backlog.tsx'
import { MailboxCheck } from './mailbox-check.tsx'
import { type Method, methodOf, PRESETS, PROVIDERS, providerOf, withMethod, withProvider } from './mailbox-presets.ts'
import { MailboxSignIn, useRedirectUri } from './mailbox-sign-in.tsx'
import { useMailboxWords } from './mailbox-words.ts'
import { type Account, ADDRESS_FIELD, changesServer, type Draft, type Field } from './platforms.ts'
import { SenderTest } from './sender-test.tsx'
import { LastMessage } from './status.tsx'
import { useChannelWords } from './words.ts'

const CLIENT: readonly Field[] = [{ name: 'client_id' }, { name: 'client_secret', isSecret: true }]
const OAUTH_FIELDS: Record<Exclude<Method, 'password'>, readonly Field[]> = {
  google: CLIENT,
  microsoft: [{ name: 'tenant' }, ...CLIENT],
  microsoft_app: [{ name: 'tenant' }, ...CLIENT],
}
const SERVER_NAMES = ['imap_server', 'smtp_server', 'username', 'trusted_authserv'] as const
const SERVER_FIELDS = SERVER_NAMES.map((name): Field => ({ name, isOptional: true }))

interface MailboxProps {
  draft: Draft
  change: (part: Partial<Draft>) => void
  saved: Account | null
}

export interface MailboxStepsProps extends MailboxProps {
  isChanged: boolean
  /** Saves the trusted mail server. */
  onTrust: (authserv: string) => Promise<void>
}

/** The steps that connect a mailbox. */
export function MailboxSteps({ isChanged, onTrust, ...props }: MailboxStepsProps) {
  const t = useMailboxWords()
  const tChannel = useChannelWords()
  const { saved, draft } = props
  const current = isChanged ? null : saved
  const saveFirst = <p class="muted">{tChannel('channel_account.save_first')}</p>
  return (
    <ol class="channel-steps">
      <li>
        <h3>{t('mailbox.choose')}</h3>
        <MailboxFields {...props} />
      </li>
      {needsConsent(methodOf(draft.fields)) && (
        <li>
          <h3>{t('mailbox.sign_in')}</h3>
          {current?.authorize_url ? <MailboxSignIn account={current} url={current.authorize_url} /> : saveFirst}
        </li>
      )}
      <li>
        <h3>{t('mailbox.check')}</h3>
        {saved && !saved.fields.imap_server && <p>{tChannel('connect_help.email')}</p>}
        {current ? <MailboxCheck account={current} /> : saveFirst}
      </li>
      <li>
        <h3>{t('mailbox.senders')}</h3>
        {current ? <SenderTest account={current} onTrust={onTrust} /> : saveFirst}
      </li>
      {draft.fields.imap_server && (
        <li>
          <h3>{t('backlog.title')}</h3>
          {current ? <MailboxBacklog account={current} /> : saveFirst}
        </li>
      )}
      <li>
        <h3>{tChannel('channel_account.first_message')}</h3>
        {saved && !saved.received_ms && <p>{tChannel('channel_account.first_message_hint')}</p>}
        <div role="status">{saved && <LastMessage account={saved} />}</div>
      </li>
    </ol>
  )
}

const needsConsent = (method: Method) => method === 'google' || method === 'microsoft'

function MailboxFields({ draft, change, saved }: MailboxProps) {
  const t = useMailboxWords()
  const redirectUri = useRedirectUri()
  const { fields } = draft
  const [provider, setProvider] = useState(() => providerOf(fields))
  const method = methodOf(fields)
  const password: Field = { name: 'password', isSecret: true, isOptional: !fields.imap_server }
  // The node turns these on for a new mailbox.
  const isOn = (name: string) => (saved ? fields[name] === 'on' : fields[name] !== 'off')
  const optionalHint = (field: Field) => {
    const name = [...SERVER_NAMES, 'password' as const].find(each => each === field.name)
    return name && t(`mailbox.optional.${name}`)
  }
  const input = (field: Field) => (
    <CredentialField
      key={field.name}
      field={field}
      value={fields[field.name]}
      isStored={saved?.secrets.includes(field.name) ?? false}
      isOutdated={saved !== null && changesServer(draft, saved)}
      optionalHint={optionalHint(field)}
      onChange={value => change({ fields: { ...fields, [field.name]: value } })}
    />
  )
  return (
    <>
      <div class="two-columns">
        <SelectField
          label={t('mailbox.provider')}
          value={provider}
          options={PROVIDERS.map(each => [each, t(`mailbox.provider.${each}`)] as const)}
          onPick={picked => {
            setProvider(picked)
            change({ fields: withProvider(fields, picked) })
          }}
        />
        {PRESETS[provider].methods.length > 1 && (
          <SelectField
            label={t('mailbox.method')}
            value={method}
            options={PRESETS[provider].methods.map(each => [each, t(`mailbox.method.${each}`)] as const)}
            onPick={picked => change({ fields: withMethod(fields, picked) })}
          />
        )}
      </div>
      <p>{t(method === 'password' ? `mailbox.password_help.${provider}` : `mailbox.oauth_help.${method}`)}</p>
      {needsConsent(method) && (
        <>
          <p class="label">{t('mailbox.redirect_uri')}</p>
          <Code text={redirectUri} label={t('mailbox.redirect_uri')} />
        </>
      )}
      <div class="two-columns">
        {input(ADDRESS_FIELD)}
        {(method === 'password' ? [password] : OAUTH_FIELDS[method]).map(input)}
      </div>
      <Collapsible key={provider} title={t('mailbox.servers')} isOpen={provider === 'other'}>
        <div class="two-columns">{SERVER_FIELDS.map(input)}</div>
        <p class="muted">{t('mailbox.trusted_server_hint')}</p>
      </Collapsible>
      <TextField
        label={t('mailbox.sender_name')}
        hint={t('mailbox.sender_name_hint')}
        maxBytes={1024}
        value={fields.sender_name ?? ''}
        onText={sender_name => change({ fields: { ...fields, sender_name } })}
      />
      <TextField
        label={t('mailbox.signature')}
        hint={t('mailbox.signature_hint', { agent: '{{agent.name}}', site: '{{site}}' })}
        isMultiline
        maxBytes={1024}
        value={fields.signature ?? ''}
        onText={signature => change({ fields: { ...fields, signature } })}
      />
      {fields.imap_server && (
        <Switch
          label={t('mailbox.folders')}
          hint={t(saved && !fields.folders ? 'mailbox.junk_only_hint' : 'mailbox.folders_hint')}
          isOn={isOn('folders')}
          onSwitch={on => change({ fields: { ...fields, folders: on ? 'on' : 'off' } })}
        />
      )}
      {(['sent', 'junk'] as const).map(
        name =>
          fields.folders === 'on' &&
          saved?.folders?.[name] === false && (
            <p key={name}>
              <span class="tag warn">{t('mailbox.folder_missing')}</span> {t(`mailbox.no_${name}`)}
            </p>
          ),
      )}
      {(['quoting', 'acknowledgment'] as const).map(name => (
        <Switch
          key={name}
          label={t(`mailbox.${name}`)}
          hint={t(`mailbox.${name}_hint`)}
          isOn={isOn(name)}
          onSwitch={on => change({ fields: { ...fields, [name]: on ? 'on' : 'off' } })}
        />
      ))}
    </>
  )
}
