import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { TextField } from '../components/form.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type Durations = SiteResponse<'SettingsView', 'login_idle_days' | 'login_max_days'>

const DAYS_MAX = 36_500
const FIELDS = [
  ['login_idle_days', 'retention.idle_timeout'],
  ['login_max_days', 'retention.session_lifetime'],
] as const

/** How long teammates stay signed in. */
export function SignInDuration() {
  const t = useWords()
  const resource = useResource<Durations>('settings')
  const [isEditing, setEditing] = useState(false)
  return (
    <AsyncContent path="settings" resource={resource}>
      {settings => (
        <section class="plain-form">
          <SectionTitle text={t('retention.sessions')}>
            <button type="button" class="btn small" onClick={() => setEditing(true)}>
              {t('action.edit')}
            </button>
          </SectionTitle>
          {FIELDS.map(([name, label]) => (
            <p key={name} class="switch-row">
              <span>{t(label)}</span>
              <b class="numeric">{settings[name] || t('retention.no_limit')}</b>
            </p>
          ))}
          {isEditing && <DurationSheet settings={settings} onClose={() => setEditing(false)} />}
        </section>
      )}
    </AsyncContent>
  )
}

function DurationSheet({ settings, onClose }: { settings: Durations; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState({ login_idle_days: settings.login_idle_days, login_max_days: settings.login_max_days })
  const [draft, setDraft] = useState(initial)
  return (
    <Sheet
      title={t('retention.sessions')}
      isChanged={draft !== initial}
      save={() => site.write('PUT', 'settings', draft)}
      onClose={onClose}
    >
      {FIELDS.map(([name, label]) => (
        <TextField
          key={name}
          label={t(label)}
          hint={t('retention.no_limit_hint')}
          type="number"
          required
          min={0}
          max={DAYS_MAX}
          value={String(draft[name])}
          onText={days => setDraft({ ...draft, [name]: Number(days) })}
        />
      ))}
    </Sheet>
  )
}
