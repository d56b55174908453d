import { SegmentedControl, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import { DEFAULT_OFFSET, type EditorProps, languageName } from './settings.ts'

const OFFSET_MAX = 500

/** The label and position of the button that opens the chat. */
export function BubbleFields({ settings, language, change }: EditorProps) {
  const t = useWords()
  return (
    <>
      <TextField
        label={t('appearance.label', { language: languageName(language, t.locale) })}
        hint={t('appearance.label_hint')}
        maxBytes={100}
        lang={language}
        value={settings.label?.[language] ?? ''}
        onText={text => change({ label: { ...settings.label, [language]: text } })}
      />
      <div class="switch-row">
        <span>{t('appearance.position')}</span>
        <SegmentedControl
          label={t('appearance.position')}
          value={settings.corner ?? 'right'}
          options={[
            ['left', t('appearance.left')],
            ['right', t('appearance.right')],
          ]}
          onPick={corner => change({ corner })}
        />
      </div>
      <div class="two-columns">
        {(['offset_x', 'offset_y'] as const).map(name => {
          const offset = settings[name] ?? DEFAULT_OFFSET
          const isValid = Number.isInteger(offset) && offset >= 0 && offset <= OFFSET_MAX
          return (
            <TextField
              key={name}
              label={t(`appearance.${name}`)}
              error={isValid ? undefined : t('common.out_of_range', { min: 0, max: OFFSET_MAX })}
              type="number"
              min={0}
              max={OFFSET_MAX}
              placeholder={String(DEFAULT_OFFSET)}
              value={String(settings[name] ?? '')}
              onText={text => change({ [name]: text === '' ? null : Number(text) })}
            />
          )
        })}
      </div>
    </>
  )
}
