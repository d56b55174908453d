import { useEffect, useId } from 'preact/hooks'
import { SelectField, TextField } from '../components/form.tsx'
import { removeAt, replaceAt } from '../list.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { type FlowDraft, type PromptRow, VALUE_TYPES, withAttribute } from './flow.ts'
import { Remove, Rows } from './rows.tsx'
import type { HttpActions } from './types.ts'
import { useEntrySearch } from './use-entry-search.ts'

const PROMPTS_MAX = 5
const BUTTONS_MAX = 6
const OPTIONS_MAX = 50
const KINDS = [...VALUE_TYPES, 'any', 'choices', 'pattern'] as const
/** Most flows begin with the order number. */
const FIRST_PROMPT: PromptRow = { attribute: 'order_number', prompt: '', kind: 'order_number', rule: '' }

/** Edits the values that an entry asks for, its action, and its buttons. */
export function FlowFields({ flow, onChange }: { flow: FlowDraft; onChange: (flow: FlowDraft) => void }) {
  const t = useWords()
  const { ask, call, buttons } = flow
  const change = (part: Partial<FlowDraft>) => onChange({ ...flow, ...part })
  const actions = useResource<HttpActions>('bot-actions').value?.actions
  const action = actions?.find(({ name }) => name.toLowerCase() === call.toLowerCase())
  const names = [...new Set([...(actions ?? []).map(({ name }) => name), ...(call ? [call] : [])])]
  const variables = [
    ...ask.filter(row => row.attribute.trim()).map(row => `{{conversation.${row.attribute.trim()}}}`),
    ...(action?.results ?? []).map(({ name }) => `{{result.${name}}}`),
  ]
  const addPrompt = () =>
    change({ ask: [...ask, ask.length === 0 ? FIRST_PROMPT : { attribute: '', prompt: '', kind: 'any', rule: '' }] })
  const addButton = () => change({ buttons: [...buttons, { text: '', entry: '' }] })
  return (
    <>
      <Rows
        title={t('flow.ask')}
        hint={t('flow.ask_hint')}
        addText={t('flow.ask_add')}
        onAdd={ask.length < PROMPTS_MAX ? addPrompt : null}
      >
        {ask.map((row, index) => (
          <div key={index} class="flow-row">
            <PromptFields row={row} onChange={next => change({ ask: replaceAt(ask, index, next) })} />
            <Remove name={row.attribute || t('flow.prompt')} onClick={() => change({ ask: removeAt(ask, index) })} />
          </div>
        ))}
      </Rows>
      <SelectField
        label={t('flow.call')}
        hint={t('flow.call_hint')}
        value={call}
        options={[['', t('flow.call_none')], ...names.map(name => [name, name] as const)]}
        onPick={next => change({ call: next })}
      />
      {call && actions && !action && <p class="notice">{t('flow.call_missing')}</p>}
      {variables.length > 0 && <p class="hint flow-variables">{t('flow.variables', { names: variables.join(' ') })}</p>}
      <Rows
        title={t('flow.buttons')}
        hint={t('flow.buttons_hint')}
        addText={t('flow.button_add')}
        onAdd={buttons.length < BUTTONS_MAX ? addButton : null}
      >
        {buttons.map((row, index) => (
          <div key={index} class="flow-row">
            <ButtonFields row={row} onChange={next => change({ buttons: replaceAt(buttons, index, next) })} />
            <Remove
              name={row.text || t('flow.button_text')}
              onClick={() => change({ buttons: removeAt(buttons, index) })}
            />
          </div>
        ))}
      </Rows>
    </>
  )
}

function PromptFields({ row, onChange }: { row: PromptRow; onChange: (row: PromptRow) => void }) {
  const t = useWords()
  return (
    <div class="two-columns">
      <TextField
        label={t('flow.prompt')}
        required
        maxBytes={1000}
        value={row.prompt}
        onText={prompt => onChange({ ...row, prompt })}
      />
      <TextField
        label={t('flow.attribute')}
        placeholder="order_number"
        required
        maxBytes={64}
        value={row.attribute}
        onText={attribute => onChange(withAttribute(row, attribute))}
      />
      <SelectField
        label={t('flow.kind')}
        value={row.kind}
        options={KINDS.map(kind => [kind, t(`flow.kind_${kind}`)] as const)}
        onPick={kind => onChange({ ...row, kind, rule: '' })}
      />
      {(row.kind === 'choices' || row.kind === 'pattern') && (
        <TextField
          label={t(`flow.${row.kind}`)}
          required
          isMultiline={row.kind === 'choices'}
          value={row.rule}
          onText={rule => onChange({ ...row, rule })}
        />
      )}
    </div>
  )
}

type ButtonRow = FlowDraft['buttons'][number]

function ButtonFields({ row, onChange }: { row: ButtonRow; onChange: (row: ButtonRow) => void }) {
  const t = useWords()
  const listId = useId()
  const name = row.entry.trim()
  const { setText, resource } = useEntrySearch(OPTIONS_MAX)
  useEffect(() => setText(name), [name])
  const page = resource.value?.query === name ? resource.value.page : undefined
  const usable = (resource.value?.page.entries ?? []).filter(
    entry => entry.on && !entry.agents_only && entry.questions.length > 0,
  )
  const isMissing = name !== '' && page?.next === null && !usable.some(entry => entry.name === name)
  return (
    <div class="two-columns">
      <TextField
        label={t('flow.button_text')}
        required
        maxBytes={200}
        value={row.text}
        onText={text => onChange({ ...row, text })}
      />
      <div>
        <TextField
          label={t('flow.button_entry')}
          required
          list={listId}
          value={row.entry}
          onText={entry => onChange({ ...row, entry })}
        />
        <datalist id={listId}>
          {usable.map(entry => (
            <option key={entry.name} value={entry.name} />
          ))}
        </datalist>
        {isMissing && <p class="hint error">{t('flow.button_missing')}</p>}
      </div>
    </div>
  )
}
