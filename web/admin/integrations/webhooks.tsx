import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { EditableList } from '../components/editable-list.tsx'
import { CheckboxGroup, Switch, TextField } from '../components/form.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { DeadLetters } from './dead-letters.tsx'
import { DeliveryLog } from './delivery-log.tsx'
import { EVENT_KINDS } from './event-kinds.ts'
import { Secret } from './secret.tsx'
import { WebhookTest } from './webhook-test.tsx'

export type Webhook = SiteResponse<'WebhookView', 'name' | 'url' | 'kinds' | 'give_up_s' | 'on'> &
  Partial<SiteResponse<'WebhookView', 'details'>>

type WebhookStatus = SiteResponse<'WebhookStanding'>

const HOUR = 3600
export const pathOf = (name: string) => `webhooks/${encodeURIComponent(name)}`

type OpenSheet = { sheet: 'undelivered' | 'log'; name: string } | { sheet: 'secret'; secret: string }

/** The site's webhooks and their undelivered events. */
export function Webhooks() {
  const [opened, open] = useState<OpenSheet | null>(null)
  return (
    <>
      <EditableList<SiteResponse<'Webhooks'>, Webhook>
        description="webhook.description"
        addLabel="webhook.new"
        empty="webhooks"
        path="webhooks"
        rows={({ webhooks }) => webhooks}
        nameOf={({ name }) => name}
        searchTextOf={({ url }) => url}
        pathOf={({ name }) => pathOf(name)}
        removeWarning="webhook.remove_warning"
        renderRow={hook => <WebhookRow hook={hook} onOpen={sheet => open({ sheet, name: hook.name })} />}
        edit={(row, onClose, others) => (
          <WebhookSheet
            hook={row}
            others={others}
            onClose={onClose}
            onSecret={secret => open({ sheet: 'secret', secret })}
          />
        )}
      />
      {opened?.sheet === 'undelivered' && (
        <DeadLetters name={opened.name} ownerPath={pathOf(opened.name)} onClose={() => open(null)} />
      )}
      {opened?.sheet === 'log' && <DeliveryLog name={opened.name} onClose={() => open(null)} />}
      {opened?.sheet === 'secret' && (
        <Secret
          title="webhook.secret"
          description="webhook.secret_hint"
          secret={opened.secret}
          onClose={() => open(null)}
        />
      )}
    </>
  )
}

function WebhookRow({ hook, onOpen }: { hook: Webhook; onOpen: (sheet: 'undelivered' | 'log') => void }) {
  const t = useWords()
  const status = useResource<WebhookStatus>(pathOf(hook.name)).value
  const lagReason = status?.lags[0]?.why
  return (
    <>
      <b dir="auto">{hook.name}</b> {!hook.on && <span class="tag warn">{t('webhook.disabled')}</span>}{' '}
      {status !== null && status.dead > 0 && (
        <button type="button" class="tag danger" onClick={() => onOpen('undelivered')}>
          {t('webhook.undelivered_count', { n: status.dead })}
        </button>
      )}
      <span class="truncate">{hook.url}</span>
      <button type="button" class="btn ghost small" onClick={() => onOpen('log')}>
        {t('webhook.log')}
      </button>
      <WebhookTest key={hook.url} webhookPath={pathOf(hook.name)} />
      {status !== null && status.behind > 0 && (
        <span class="muted">
          {t('webhook.pending_count', { n: status.behind })}
          {lagReason && ` · ${lagReason}`}
        </span>
      )}
    </>
  )
}

interface SheetProps {
  hook: Webhook | null
  others: readonly Webhook[]
  onClose: () => void
  onSecret: (secret: string) => void
}

function WebhookSheet({ hook, others, onClose, onSecret }: SheetProps) {
  const t = useWords()
  const site = useSite()
  // Only the edits are sent, so the node chooses the defaults of a new webhook.
  const [edits, setEdits] = useState<Partial<Webhook> | null>(null)
  const draft: Webhook = { ...(hook ?? { name: '', url: '', kinds: [], give_up_s: 24 * HOUR, on: true }), ...edits }
  const change = (part: Partial<Webhook>) => setEdits({ ...edits, ...part })
  const path = pathOf(draft.name.trim())
  const changes = ['webhooks', path]
  const save = async () => {
    const body = { ...edits, name: undefined, url: draft.url.trim() }
    const { secret } = await site.write<SiteResponse<'MadeWebhook'>>('PUT', path, body, { changes })
    // Waits until this sheet has closed.
    if (secret) setTimeout(() => onSecret(secret))
  }
  const rotateSecret = async () => {
    const question = {
      title: t('webhook.rotate_secret'),
      text: t('webhook.rotate_secret_warning'),
      confirmLabel: t('webhook.rotate_secret'),
      cancelLabel: t('cancel'),
    }
    if (!(await site.confirm(question))) return
    const { secret } = await site.write<SiteResponse<'WebhookSecret'>>('POST', `${path}/secret`, undefined, { changes })
    onClose()
    onSecret(secret)
  }
  return (
    <Sheet title={hook?.name ?? t('webhook.new')} isWide onClose={onClose} save={save} isChanged={edits !== null}>
      <div class="two-columns">
        <TextField
          label={t('common.name')}
          hint={t('common.invalid_name')}
          error={others.some(({ name }) => name === draft.name.trim()) ? t('common.name_taken') : undefined}
          required
          maxLength={64}
          pattern="[A-Za-z0-9._\-]+"
          disabled={hook !== null}
          value={draft.name}
          onText={name => change({ name })}
        />
        <TextField
          label={t('webhook.retry_period')}
          type="number"
          required
          min={1}
          max={168}
          value={String(Math.ceil(draft.give_up_s / HOUR))}
          onText={hours => change({ give_up_s: Number(hours) * HOUR })}
        />
      </div>
      <TextField
        label={t('webhook.url')}
        hint={t('webhook.url_hint')}
        type="url"
        receivesSecrets
        required
        placeholder="https://"
        value={draft.url}
        onText={url => change({ url })}
      />
      <CheckboxGroup
        label={t('webhook.events')}
        hint={t('webhook.events_hint')}
        options={[
          ...EVENT_KINDS.map(kind => [kind, kind] as const),
          ['merged', 'merged'],
          ['opened', t('webhook.kind_opened')],
          ['missed', t('webhook.kind_missed')],
        ]}
        chosen={draft.kinds}
        onChange={kinds => change({ kinds: kinds as Webhook['kinds'] })}
      />
      <Switch
        label={t('webhook.details')}
        hint={t('webhook.details_hint')}
        isOn={draft.details ?? false}
        onSwitch={details => change({ details })}
      />
      <Switch
        label={t('webhook.enabled')}
        hint={t('webhook.enabled_hint')}
        isOn={draft.on}
        onSwitch={on => change({ on })}
      />
      {hook && (
        <button type="button" class="btn ghost align-start" onClick={() => void rotateSecret()}>
          {t('webhook.rotate_secret')}
        </button>
      )}
    </Sheet>
  )
}
