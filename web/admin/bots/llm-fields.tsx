import { byteLength } from '../../ui/sizes.ts'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import type { DraftProps } from './bot.ts'
import { useLlms } from './connector.ts'

const INSTRUCTIONS_BYTES_MAX = 4096

/** The part of the bot editor that selects and instructs an LLM. */
export function LlmFields({ draft, change }: DraftProps) {
  const t = useWords()
  // A removed LLM stays in the list while the bot refers to it.
  const names = [...new Set([...useLlms().map(({ name }) => name), ...(draft.llm ? [draft.llm] : [])])]
  if (names.length === 0) return <p class="hint">{t('llm.connect_first')}</p>
  return (
    <>
      <SelectField
        label={t('llm.choose')}
        hint={t('llm.choose_hint')}
        value={draft.llm ?? ''}
        options={[['', t('common.none')], ...names.map(name => [name, name] as const)]}
        onPick={llm => change(llm ? { llm } : { llm: null, llm_decides: false })}
      />
      {draft.llm && (
        <>
          <Switch
            label={t('llm.decides')}
            hint={t('llm.decides_hint')}
            isOn={draft.llm_decides}
            onSwitch={llm_decides => change({ llm_decides })}
          />
          <TextField
            label={t('llm.instructions')}
            hint={t('llm.instructions_hint')}
            error={byteLength(draft.instructions) > INSTRUCTIONS_BYTES_MAX ? t('error.too_large') : undefined}
            isMultiline
            value={draft.instructions}
            onText={instructions => change({ instructions })}
          />
          <Switch
            label={t('llm.unsourced')}
            hint={t('llm.unsourced_hint')}
            isOn={draft.allow_unsourced}
            onSwitch={allow_unsourced => change({ allow_unsourced })}
          />
        </>
      )}
    </>
  )
}
