import { byteLength } from '../../ui/sizes.ts'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import type { DraftProps } from './bot.ts'
import { useLlms } from './connector.ts'

const INSTRUCTIONS_BYTES_MAX = 4096

/** The part of the bot editor that selects and instructs an LLM. */
export function LlmFields({ draft, change }: DraftProps) {
  const say = useWords()
  // A removed LLM stays in the list while the bot refers to it.
  const names = [...new Set([...useLlms().map(({ name }) => name), ...(draft.llm ? [draft.llm] : [])])]
  if (names.length === 0) return <p class="hint">{say('llm.connect_first')}</p>
  return (
    <>
      <SelectField
        label={say('llm.choose')}
        hint={say('llm.choose_why')}
        value={draft.llm ?? ''}
        options={[['', say('say.none')], ...names.map(name => [name, name] as const)]}
        onPick={llm => change({ llm: llm || null })}
      />
      {draft.llm && (
        <>
          <TextField
            label={say('llm.instructions')}
            hint={say('llm.instructions_why')}
            error={byteLength(draft.instructions) > INSTRUCTIONS_BYTES_MAX ? say('bad.large') : undefined}
            isMultiline
            value={draft.instructions}
            onText={instructions => change({ instructions })}
          />
          <Switch
            label={say('llm.unsourced')}
            hint={say('llm.unsourced_why')}
            isOn={draft.allow_unsourced}
            onSwitch={allow_unsourced => change({ allow_unsourced })}
          />
        </>
      )}
    </>
  )
}
