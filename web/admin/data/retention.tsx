import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { Warning } from '../../ui/warning.tsx'
import { Switch, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useDraft } from '../site/use-draft.ts'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import {
  activeSwitches,
  EXPIRY_SWITCHES,
  type Expiry,
  type ExpirySwitch,
  keepsPersonalData,
  withRetention,
} from './expiry.ts'
import { StorageUse } from './storage-use.tsx'

type Settings = Expiry &
  SiteResponse<'SettingsView', 'archive_after_days' | 'archive_files_after_hours' | 'file_mib_max'>

const DAYS_MAX = 36_500

/** The retention periods of conversations and files. */
export function Retention() {
  const resource = useResource<Settings>('settings')
  return (
    <>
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
  const [chosen, setChosen] = useState<ReadonlySet<ExpirySwitch>>(new Set())
  const save = async (value: Settings) => {
    const isShorter =
      value.retention_days > 0 && !(settings.retention_days <= value.retention_days && settings.retention_days > 0)
    const before = activeSwitches(settings)
    const active = activeSwitches(value)
    const erased = active.filter(name => isShorter || !before.includes(name)).map(name => t(`retention.${name}`))
    const alsoErased = erased.length > 0 ? t('retention.expiry_warning', { list: erased.join(' · ') }) : ''
    const question = {
      title: isShorter ? t('retention.confirm', { n: value.retention_days }) : t('retention.expiry_confirm'),
      text: [isShorter ? t('retention.warning') : '', alsoErased].join('\n').trim(),
      confirmLabel: t('action.save'),
      cancelLabel: t('cancel'),
    }
    if ((isShorter || alsoErased) && !(await site.confirm(question))) return false
    const { retention_days, archive_after_days, archive_files_after_hours } = value
    return site.write('PUT', 'settings', {
      retention_days,
      // The node applies the same preselection to the other switches.
      ...Object.fromEntries([...chosen].map(name => [name, value[name]])),
      archive_after_days,
      archive_files_after_hours,
      file_mib_max: value.file_mib_max,
    })
  }
  const draft = useDraft(settings, save)
  const { value, change } = draft
  const choose = (names: readonly ExpirySwitch[], isOn: boolean) => {
    setChosen(new Set([...chosen, ...names]))
    change(Object.fromEntries(names.map(name => [name, isOn])))
  }
  return (
    <SaveForm draft={draft}>
      <TextField
        label={t('retention.erase_after')}
        hint={t('retention.erase_after_hint')}
        type="number"
        required
        min={0}
        max={DAYS_MAX}
        value={String(value.retention_days)}
        onText={days => change(withRetention(settings, Number(days), chosen))}
      />
      {keepsPersonalData(value) && (
        <>
          <Warning>{t('retention.expiry_question')}</Warning>
          <button type="button" class="btn align-start" onClick={() => choose(EXPIRY_SWITCHES, true)}>
            {t('retention.expiry_accept')}
          </button>
        </>
      )}
      {EXPIRY_SWITCHES.filter(name => value.retention_days > 0 || name === 'expire_empty_sessions').map(name => (
        <Switch
          key={name}
          label={t(`retention.${name}`)}
          hint={t(`retention.${name}_hint`)}
          isOn={value[name] === true}
          onSwitch={isOn => choose([name], isOn)}
        />
      ))}
      <TextField
        label={t('retention.archive_after')}
        hint={t('retention.archive_after_hint')}
        type="number"
        required
        min={0}
        max={DAYS_MAX}
        value={String(value.archive_after_days)}
        onText={days => change({ archive_after_days: Number(days) })}
      />
      <TextField
        label={t('retention.archive_files_after')}
        hint={t('retention.archive_files_after_hint')}
        type="number"
        min={0}
        max={876_000}
        value={value.archive_files_after_hours === null ? '' : String(value.archive_files_after_hours)}
        onText={hours => change({ archive_files_after_hours: hours === '' ? null : Number(hours) })}
      />
      <TextField
        label={t('retention.file_size')}
        hint={t('retention.file_size_hint')}
        type="number"
        required
        min={1}
        max={100}
        value={String(value.file_mib_max)}
        onText={mib => change({ file_mib_max: Number(mib) })}
      />
    </SaveForm>
  )
}
