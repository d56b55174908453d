import type { SiteResponse } from '../../api/schemas.ts'
import { TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { useDraft } from '../site/use-draft.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { type AdminKey, useWords } from '../words.ts'
import { StorageUse } from './storage-use.tsx'

type Settings = SiteResponse<
  'SettingsView',
  'retention_days' | 'archive_after_days' | 'archive_files_after_hours' | 'login_idle_days' | 'login_max_days'
>

type Days = 'retention_days' | 'archive_after_days' | 'login_idle_days' | 'login_max_days'
const DAYS_MAX = 36_500
const FIELDS: readonly (readonly [Days, AdminKey, AdminKey])[] = [
  ['retention_days', 'retention.erase_after', 'retention.erase_after_hint'],
  ['archive_after_days', 'retention.archive_after', 'retention.archive_after_hint'],
  ['login_idle_days', 'retention.idle_timeout', 'retention.no_limit_hint'],
  ['login_max_days', 'retention.session_lifetime', 'retention.no_limit_hint'],
]

/** The retention periods of conversations and logins. */
export function Retention() {
  const t = useWords()
  const resource = useResource<Settings>('settings')
  return (
    <>
      <SectionTitle text={t('tab.retention')} />
      <StorageUse />
      <AsyncContent path="settings" resource={resource}>
        {settings => <Form settings={settings} />}
      </AsyncContent>
    </>
  )
}

function Form({ settings }: { settings: Settings }) {
  const t = useWords()
  const site = useSite()
  const save = async (value: Settings) => {
    const isShorter =
      value.retention_days > 0 && !(settings.retention_days <= value.retention_days && settings.retention_days > 0)
    const question = {
      title: t('retention.confirm', { n: value.retention_days }),
      text: t('retention.warning'),
      confirmLabel: t('action.save'),
      cancelLabel: t('cancel'),
    }
    if (isShorter && !(await site.confirm(question))) return false
    const { retention_days, archive_after_days, archive_files_after_hours, login_idle_days, login_max_days } = value
    return site.write('PUT', 'settings', {
      retention_days,
      archive_after_days,
      archive_files_after_hours,
      login_idle_days,
      login_max_days,
    })
  }
  const draft = useDraft(settings, save)
  const { value, change } = draft
  return (
    <SaveForm draft={draft}>
      {FIELDS.map(([name, label, hint]) => (
        <TextField
          key={name}
          label={t(label)}
          hint={t(hint)}
          type="number"
          required
          min={0}
          max={DAYS_MAX}
          value={String(value[name])}
          onText={days => change({ [name]: Number(days) })}
        />
      ))}
      <TextField
        label={t('retention.archive_files_after')}
        hint={t('retention.archive_files_after_hint')}
        type="number"
        min={0}
        max={876_000}
        value={value.archive_files_after_hours === null ? '' : String(value.archive_files_after_hours)}
        onText={hours => change({ archive_files_after_hours: hours === '' ? null : Number(hours) })}
      />
    </SaveForm>
  )
}
