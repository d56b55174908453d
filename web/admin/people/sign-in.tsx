import type { SiteResponse } from '../../api/schemas.ts'
import { Warning } from '../../ui/warning.tsx'
import { Code } from '../components/code.tsx'
import { Switch, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useDraft } from '../site/use-draft.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { SignInDuration } from './sign-in-duration.tsx'
import { useAuthWords } from './words.ts'

type Settings = SiteResponse<'SignInSettings'>
type Provider = SiteResponse<'SsoSettings'>

/** The provider's fields are kept while single sign-on is switched off in the form. */
interface Draft {
  requiresSecondFactor: boolean
  hasSso: boolean
  trustsProvider: boolean
  provider: Provider
  /** If it is empty, the stored secret is kept. */
  secret: string
}

/** The site's rules for second factors, and its single sign-on provider. */
export function SignIn() {
  const resource = useResource<Settings>('sign-in')
  return (
    <>
      <AsyncContent path="sign-in" resource={resource}>
        {settings => <Form settings={settings} />}
      </AsyncContent>
      <SignInDuration />
    </>
  )
}

function Form({ settings }: { settings: Settings }) {
  const t = useAuthWords()
  const tAdmin = useWords()
  const site = useSite()
  const public_url = site.api.nodes[0]?.replace(/\/$/, '') ?? ''
  const empty = { label: '', issuer: '', client_id: '', public_url, create_agents_for: null, required: false }
  const { sso, require_second_factor, trust_provider_second_factor, has_client_secret } = settings
  const draft = useDraft<Draft>(
    {
      requiresSecondFactor: require_second_factor,
      hasSso: sso !== null,
      trustsProvider: trust_provider_second_factor,
      provider: sso ?? empty,
      secret: '',
    },
    ({ requiresSecondFactor, hasSso, trustsProvider, provider, secret }) =>
      site.write('PUT', 'sign-in', {
        require_second_factor: requiresSecondFactor,
        sso: hasSso ? { ...provider, create_agents_for: provider.create_agents_for?.trim() || null } : null,
        trust_provider_second_factor: hasSso && trustsProvider,
        ...(secret && { client_secret: secret }),
      }),
  )
  const { value, change } = draft
  const fields = (
    <>
      <Switch
        label={tAdmin('auth.require')}
        hint={t('auth.require_hint')}
        isOn={value.requiresSecondFactor}
        onSwitch={requiresSecondFactor => change({ requiresSecondFactor })}
      />
      <Switch
        label={tAdmin('auth.sso')}
        hint={t('auth.sso_hint')}
        isOn={value.hasSso}
        onSwitch={hasSso => change({ hasSso })}
      />
      {sso && !has_client_secret && <Warning>{t('auth.secret_missing')}</Warning>}
      {value.hasSso && <ProviderFields settings={settings} value={value} change={change} />}
    </>
  )
  if (site.role === 'owner') return <SaveForm draft={draft}>{fields}</SaveForm>
  return (
    <>
      <p class="description">{t('auth.only_owners')}</p>
      <fieldset class="plain-form" disabled>
        {fields}
      </fieldset>
    </>
  )
}

interface ProviderFieldsProps {
  settings: Settings
  value: Draft
  change: (next: Partial<Draft>) => void
}

function ProviderFields({ settings, value: { provider, secret, trustsProvider }, change }: ProviderFieldsProps) {
  const t = useAuthWords()
  // The name that the agent typed to sign in can differ from the site's own spelling.
  const siteName = useResource<SiteResponse<'Me'>>('me').value?.site
  const set = (next: Partial<Provider>) => change({ provider: { ...provider, ...next } })
  const field = (name: 'label' | 'issuer' | 'client_id' | 'public_url' | 'create_agents_for') => ({
    label: t(`auth.${name}`),
    value: provider[name] ?? '',
    onText: (text: string) => set({ [name]: text }),
  })
  const isSameClient = provider.issuer === settings.sso?.issuer && provider.client_id === settings.sso.client_id
  const base = provider.public_url.trim().replace(/\/+$/, '')
  return (
    <>
      <TextField {...field('public_url')} hint={t('auth.public_url_hint')} type="url" receivesSecrets required />
      <div class="field">
        <span>{t('auth.redirect')}</span>
        {siteName && <Code label={t('auth.redirect')} text={`${base}/v1/sites/${encodeURI(siteName)}/sso/callback`} />}
        <p class="hint">{t('auth.redirect_hint')}</p>
      </div>
      <TextField {...field('label')} hint={t('auth.label_hint')} required />
      <TextField {...field('issuer')} type="url" receivesSecrets placeholder="https://accounts.google.com" required />
      <TextField {...field('client_id')} required />
      <TextField
        label={t('auth.secret')}
        hint={isSameClient && settings.has_client_secret && t('auth.secret_saved')}
        type="password"
        autocomplete="new-password"
        required={!isSameClient}
        value={secret}
        onText={text => change({ secret: text })}
      />
      <TextField {...field('create_agents_for')} hint={t('auth.create_agents_hint')} placeholder="example.com" />
      <Switch
        label={t('auth.required')}
        hint={t('auth.required_hint')}
        isOn={provider.required}
        onSwitch={required => set({ required })}
      />
      <Switch
        label={t('auth.trust_provider')}
        hint={t('auth.trust_provider_hint')}
        isOn={trustsProvider}
        onSwitch={isOn => change({ trustsProvider: isOn })}
      />
    </>
  )
}
