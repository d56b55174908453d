import { useState } from 'preact/hooks'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { isTaken } from './bot.ts'
import {
  type ConnectorDraft,
  connectorBody,
  connectorDraftOf,
  connectorPath,
  FORMATS,
  parseExtra,
} from './connector.ts'
import type { Connector } from './types.ts'

const EXAMPLE_URLS = {
  openai: 'https://api.openai.com/v1',
  dify: 'https://api.dify.ai/v1',
  coze: 'https://api.coze.cn',
}

const EXAMPLE_EXTRAS = {
  openai: '{"reasoning_effort": "low"}',
  dify: '{"inputs": {"shop": "main"}}',
  coze: '{"custom_variables": {"shop": "main"}}',
}

export function LlmSheet({
  llm,
  taken,
  onClose,
}: {
  llm: Connector | null
  taken: readonly string[]
  onClose: () => void
}) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState(() => connectorDraftOf(llm))
  const [draft, setDraft] = useState(initial)
  const change = (part: Partial<ConnectorDraft>) => setDraft({ ...draft, ...part })
  const keepsKey = llm?.has_key && !draft.removesKey
  return (
    <Sheet
      title={llm?.name ?? t('llm.new')}
      isWide
      onClose={onClose}
      isChanged={draft !== initial}
      save={() => site.write('PUT', connectorPath(draft.name), connectorBody(draft))}
    >
      <div class="two-columns">
        <TextField
          label={t('common.name')}
          hint={t('common.invalid_name')}
          error={!llm && isTaken(draft.name, taken) ? t('common.name_taken') : undefined}
          required
          maxLength={64}
          pattern="[A-Za-z0-9._\-]+"
          disabled={llm !== null}
          value={draft.name}
          onText={name => change({ name })}
        />
        <SelectField
          label={t('llm.format')}
          hint={t('llm.format_hint')}
          value={draft.format}
          options={FORMATS.map(format => [format, t(`llm.${format}`)] as const)}
          onPick={format => change({ format })}
        />
      </div>
      <TextField
        label={t('llm.url')}
        hint={t('llm.url_hint')}
        type="url"
        receivesSecrets
        required
        placeholder={EXAMPLE_URLS[draft.format]}
        value={draft.url}
        onText={url => change({ url })}
      />
      {draft.format !== 'dify' && (
        <TextField
          label={t(draft.format === 'coze' ? 'llm.bot_id' : 'llm.model')}
          required
          value={draft.model}
          onText={model => change({ model })}
        />
      )}
      <TextField
        label={t('llm.key')}
        hint={t(keepsKey ? 'llm.key_saved' : 'llm.key_hint')}
        type="password"
        // Keeps browsers from filling in the admin's own password.
        autocomplete="new-password"
        value={draft.key}
        onText={key => change({ key })}
      />
      {keepsKey && (
        <button type="button" class="btn ghost small align-start" onClick={() => change({ removesKey: true })}>
          {t('llm.key_remove')}
        </button>
      )}
      <TextField
        label={t('llm.budget')}
        hint={t('llm.budget_hint')}
        type="number"
        min={0}
        value={draft.dailyTokens}
        onText={dailyTokens => change({ dailyTokens })}
      />
      <TextField
        label={t('llm.extra')}
        hint={t('llm.extra_hint')}
        error={parseExtra(draft.extra) ? undefined : t('llm.extra_invalid')}
        isMultiline
        spellcheck={false}
        placeholder={EXAMPLE_EXTRAS[draft.format]}
        value={draft.extra}
        onText={extra => change({ extra })}
      />
      <Switch
        label={t('llm.assist')}
        hint={t('llm.assist_hint')}
        isOn={draft.assist}
        onSwitch={assist => change({ assist })}
      />
      <Switch label={t('llm.mask')} hint={t('llm.mask_hint')} isOn={draft.mask} onSwitch={mask => change({ mask })} />
      <Switch label={t('bots.enabled')} isOn={draft.on} onSwitch={on => change({ on })} />
    </Sheet>
  )
}
