import { useState } from 'preact/hooks'
import { SelectField, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { removeAt, replaceAt } from '../list.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { isTaken } from './bot.ts'
import { Remove, Rows } from './rows.tsx'
import type { HttpAction } from './types.ts'

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'] as const
const LIMITS = { headers: 8, results: 16 }
const EXAMPLES = { headers: ['Authorization', 'Bearer …'], results: ['status', '/order/status'] } as const
const EXAMPLE_URL = 'https://shop.example/api/users/{{identity.user}}/orders/{{conversation.order_number}}'
const EXAMPLE_BODY = '{"user": "{{identity.user}}", "order": "{{conversation.order_number}}"}'

type Pairs = readonly (readonly [string, string])[]

export const actionPath = (name: string) => `bot-actions/${encodeURIComponent(name)}`

const draftOf = (action: HttpAction | null) => ({
  name: action?.name ?? '',
  method: action?.method ?? 'GET',
  url: action?.url ?? '',
  body: action?.body ?? '',
  notFound: action?.not_found ?? '',
  results: (action?.results ?? []).map(({ name, pointer }) => [name, pointer] as const) as Pairs,
  // Null keeps the stored headers, whose values the API never returns.
  headers: (action?.header_names.length ? null : []) as Pairs | null,
})

const bodyOf = (
  { method, url, body, notFound, results, headers }: ReturnType<typeof draftOf>,
  stored: readonly string[],
) => ({
  method,
  url: url.trim(),
  body: method === 'GET' ? '' : body.trim(),
  not_found: notFound,
  results: results.map(([name, pointer]) => ({ name: name.trim(), pointer: pointer.trim() })),
  ...(headers && {
    headers: Object.fromEntries([
      ...stored.map(name => [name, null]),
      ...headers.map(([name, value]) => [name.trim(), value.trim()]),
    ]),
  }),
})

interface Props {
  action: HttpAction | null
  taken: readonly string[]
  onClose: () => void
}

export function ActionSheet({ action, taken, onClose }: Props) {
  const t = useWords()
  const site = useSite()
  const [initial] = useState(() => draftOf(action))
  const [draft, setDraft] = useState(initial)
  const change = (part: Partial<typeof draft>) => setDraft({ ...draft, ...part })
  const stored = action?.header_names ?? []
  return (
    <Sheet
      title={action?.name ?? t('http_action.new')}
      isWide
      onClose={onClose}
      isChanged={draft !== initial}
      save={() => site.write('PUT', actionPath(draft.name), bodyOf(draft, stored))}
    >
      <p class="notice">{t('http_action.ownership')}</p>
      <div class="two-columns">
        <TextField
          label={t('common.name')}
          hint={t('common.invalid_name')}
          error={!action && isTaken(draft.name, taken) ? t('common.name_taken') : undefined}
          required
          maxLength={64}
          pattern="[A-Za-z0-9._\-]+"
          disabled={action !== null}
          value={draft.name}
          onText={name => change({ name })}
        />
        <SelectField
          label={t('http_action.method')}
          hint={t('http_action.method_hint')}
          value={draft.method}
          options={METHODS.map(method => [method, method] as const)}
          onPick={method => change({ method })}
        />
      </div>
      <TextField
        label={t('http_action.url')}
        hint={t('http_action.url_hint', {
          names: '{{identity.user}} {{identity.email}} {{identity.subject}}',
          value: '{{conversation.order_number}}',
        })}
        type="url"
        receivesSecrets
        required
        placeholder={EXAMPLE_URL}
        value={draft.url}
        onText={url => change({ url })}
      />
      {draft.method !== 'GET' && (
        <TextField
          label={t('http_action.body')}
          isMultiline
          spellcheck={false}
          placeholder={EXAMPLE_BODY}
          value={draft.body}
          onText={body => change({ body })}
        />
      )}
      {draft.headers ? (
        <PairRows kind="headers" pairs={draft.headers} onChange={headers => change({ headers })} />
      ) : (
        <button
          type="button"
          class="btn small align-start"
          onClick={() => change({ headers: stored.map(name => [name, ''] as const) })}
        >
          {t('http_action.headers_replace', { n: stored.length })}
        </button>
      )}
      <PairRows kind="results" pairs={draft.results} onChange={results => change({ results })} />
      <TextField
        label={t('http_action.not_found')}
        placeholder={t('bots.texts_default')}
        maxBytes={1000}
        value={draft.notFound}
        onText={notFound => change({ notFound })}
      />
    </Sheet>
  )
}

function PairRows({
  kind,
  pairs,
  onChange,
}: {
  kind: keyof typeof LIMITS
  pairs: Pairs
  onChange: (pairs: Pairs) => void
}) {
  const t = useWords()
  return (
    <Rows
      title={t(`http_action.${kind}`)}
      hint={t(`http_action.${kind}_hint`)}
      addText={t(`http_action.${kind}_add`)}
      onAdd={pairs.length < LIMITS[kind] ? () => onChange([...pairs, ['', '']]) : null}
    >
      {pairs.map(([name, value], index) => (
        <div key={index} class="flow-row">
          <div class="two-columns">
            <TextField
              label={t(`http_action.${kind}_name`)}
              placeholder={EXAMPLES[kind][0]}
              required
              value={name}
              onText={next => onChange(replaceAt(pairs, index, [next, value]))}
            />
            <TextField
              label={t(`http_action.${kind}_value`)}
              placeholder={EXAMPLES[kind][1]}
              required
              {...(kind === 'headers' && { type: 'password', autocomplete: 'new-password' })}
              value={value}
              onText={next => onChange(replaceAt(pairs, index, [name, next]))}
            />
          </div>
          <Remove name={name || t(`http_action.${kind}_name`)} onClick={() => onChange(removeAt(pairs, index))} />
        </div>
      ))}
    </Rows>
  )
}
