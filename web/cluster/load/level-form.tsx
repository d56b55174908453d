import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { SelectField } from '../components/fields.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { useClusterSession, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'

const PATH = 'settings/load_shedding'
const MODES = ['unset', 'auto', '0', '1', '2', '3'] as const
type Mode = (typeof MODES)[number]

/** Pins the load shedding level on all nodes, or lets each node set it from its measured load. */
export function LevelForm() {
  const t = useWords()
  const { client } = useClusterSession().poller
  const setting = useResource<AdminResponse<'SettingView'>>(PATH)
  const { act, problem, isBusy } = useAction()
  const [picked, setPicked] = useState<Mode | null>(null)
  const canWrite = useHasRole('operator')
  if (!canWrite || !setting.value) return null
  const saved = MODES.find(mode => mode === setting.value?.value) ?? 'unset'
  const value = picked ?? saved
  const save = async () => {
    await client.request(PATH, value === 'unset' ? { method: 'DELETE' } : { method: 'PUT', body: { value } })
    await setting.load()
  }
  return (
    <form
      class="form"
      onSubmit={event => {
        event.preventDefault()
        void act(save)
      }}
    >
      <SelectField
        label={t('load.mode')}
        hint={t(`load.mode_${value}_hint`)}
        value={value}
        options={MODES.map(mode => [
          mode,
          mode === 'unset' || mode === 'auto' ? t(`load.mode_${mode}`) : t('load.pinned', { level: mode }),
        ])}
        onPick={setPicked}
      />
      <ErrorMessage problem={problem} />
      {value !== saved && (
        <button type="submit" class="btn primary align-start" aria-disabled={isBusy}>
          {t('settings.save')}
        </button>
      )}
    </form>
  )
}
