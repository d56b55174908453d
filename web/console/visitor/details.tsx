import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { AttributeView, ConversationView, OnlineView } from '../../api/types.ts'
import type { ConsoleTranslator } from '../../ui/console-words.ts'
import { sanitizeName } from '../../ui/text.ts'
import { attributeTitle } from '../attribute-title.ts'
import type { Conversation } from '../desk/conversation.ts'
import { channelName } from '../list/chips.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { attributeHref } from './attribute-href.ts'
import { type FormField, inLanguage, useFormFields } from './form-fields.ts'
import type { Customer } from './use-customer.ts'
import { useVisitorWords, type VisitorKey } from './words.ts'

/** These fields are shown separately in the panel. */
const BUILT_IN_FIELDS = new Set(['name', 'email', 'phone', 'user', 'language', 'country', 'channel'])
const FACT_TITLES = new Map<string, VisitorKey>([
  ['company', 'form.company'],
  ['timezone', 'contact.time_zone'],
])

type Whose = AttributeView['whose']

const TITLES = { visitor: 'contact.customer', conversation: 'contact.this_ticket' } as const

interface DetailsProps {
  view: ConversationView
  online: OnlineView | null
  conversation: Conversation
  /** The customer whose attributes are shown and edited, in place of the session's own. */
  linked?: Customer | undefined
  /** A ticket shows the details of the customer and of the conversation in separate sections. */
  only?: Whose | undefined
  /** Further rows, which come first. */
  children?: ComponentChildren
}

/** Shows the details of the visitor and the conversation. Attributes can be edited in place. */
export function Details({ view: own, online, conversation, linked, only, children }: DetailsProps) {
  const view = {
    ...own,
    attributes: { ...own.attributes, visitor: { ...own.attributes.visitor, ...linked?.attributes } },
  }
  const t = useVisitorWords()
  const { attributes: defined, me } = useDesk()
  const attributes = defined.filter(
    ({ whose, name }) => whose === (only ?? whose) && (whose !== 'visitor' || name !== 'phone'),
  )
  const fields = useFormFields()
  const [isEditing, setEditing] = useState(false)
  const rows = rowsOf(view, online, attributes, fields, only, t)
  const isEditable = ({ whose }: AttributeView) => whose === 'visitor' || view.conversation !== null
  const canEdit = attributes.some(isEditable) && me.role !== 'viewer'
  if (only && rows.length === 0 && !canEdit && !children) return null
  return (
    <section>
      <h3>
        {t(only ? TITLES[only] : 'visitor.details')}
        {canEdit && !isEditing && (
          <button type="button" class="muted" onClick={() => setEditing(true)}>
            {t('visitor.edit')}
          </button>
        )}
      </h3>
      {isEditing ? (
        <AttributeForm
          view={view}
          attributes={attributes.filter(isEditable)}
          conversation={conversation}
          linked={linked}
          onClose={() => setEditing(false)}
        />
      ) : rows.length > 0 || children ? (
        <dl class="detail-list">
          {children}
          {rows.map(([name, value, href]) => (
            <div key={`${name} ${value}`}>
              <dt dir="auto" title={name}>
                {name}
              </dt>
              <dd dir="auto">
                {href ? (
                  <a href={href} target="_blank" rel="noopener noreferrer">
                    {value}
                  </a>
                ) : (
                  value
                )}
              </dd>
            </div>
          ))}
        </dl>
      ) : (
        <p class="muted">{t('visitor.no_details')}</p>
      )}
    </section>
  )
}

type Row = readonly [title: string, value: string, href?: string | null]

const titleOf = ({ title, name }: AttributeView) => sanitizeName(title || name)

function rowsOf(
  view: ConversationView,
  online: OnlineView | null,
  attributes: readonly AttributeView[],
  fields: readonly FormField[],
  only: Whose | undefined,
  t: ReturnType<typeof useVisitorWords>,
): Row[] {
  const fact = (name: string) => view.facts.find(each => each.name === name)?.value
  const region = online?.country ?? fact('country')
  const place = [online?.city, region && displayName('region', region, t)].filter(Boolean).join(', ')
  const device = [online?.browser, online?.system].filter(Boolean).join(' · ')
  const language = fact('language')
  const attributeRows = (only ? [only] : (['visitor', 'conversation'] as const)).flatMap(whose =>
    Object.entries(view.attributes[whose])
      .filter(([name]) => !BUILT_IN_FIELDS.has(name) && !name.startsWith('$'))
      // A ticket's header shows its subject.
      .filter(([name]) => only !== 'conversation' || name !== 'subject')
      .map(([name, value]) => {
        const known = attributes.find(each => each.whose === whose && each.name === name)
        const shown =
          known?.type === 'boolean' ? t(value === 'true' ? 'visitor.yes' : 'visitor.no') : sanitizeName(value)
        return [known ? titleOf(known) : attributeTitle(name, [], t), shown, attributeHref(value)] as const
      }),
  )
  if (only === 'conversation') return attributeRows.filter(([, value]) => value)
  const reported = view.facts
    .filter(({ name }) => !BUILT_IN_FIELDS.has(name))
    .map(({ name, value }) => {
      const field = fields.find(each => each.name === name)
      const option = field?.options?.find(each => each.value === value)
      const key = FACT_TITLES.get(name)
      const title = inLanguage(field?.label, t.language) ?? (key ? t(key) : attributeTitle(name, [], t))
      const shown = inLanguage(option?.label, t.language) ?? value
      return [sanitizeName(title), shown.split('\n').map(sanitizeName).join('\n')] as const
    })
  const rows = [
    [t('contact.user_id'), sanitizeName(view.attributes.visitor.user ?? '')],
    [t('visitor.location'), place],
    [t('visitor.device'), device],
    [t('visitor.language'), language ? displayName('language', language, t) : ''],
    [t('visitor.channel'), view.channel === 'web' || only ? '' : channelName(view.channel, t)],
    ...attributeRows,
    ...reported,
  ] as const
  return rows.filter(([, value]) => value)
}

/** Returns the name of a language or region in the agent's language, such as "English" for `en`. */
function displayName(type: 'region' | 'language', code: string, t: ConsoleTranslator): string {
  try {
    return new Intl.DisplayNames(t.locale, { type }).of(code) ?? code
  } catch {
    return sanitizeName(code)
  }
}

interface FormProps {
  view: ConversationView
  attributes: readonly AttributeView[]
  conversation: Conversation
  linked: Customer | undefined
  onClose: () => void
}

function AttributeForm({ view, attributes, conversation, linked, onClose }: FormProps) {
  const t = useVisitorWords()
  const { api } = useScreen().desk
  const [isRefused, setRefused] = useState(false)
  const save = async (form: HTMLFormElement) => {
    const data = new FormData(form)
    const body: Record<Whose, Record<string, unknown>> = { visitor: {}, conversation: {} }
    for (const attribute of attributes) {
      const text = String(data.get(`${attribute.whose} ${attribute.name}`) ?? '').trim()
      if (text === (view.attributes[attribute.whose][attribute.name] ?? '')) continue
      body[attribute.whose][attribute.name] = parseValue(attribute, text)
    }
    try {
      if (linked && Object.keys(body.visitor).length > 0) {
        await api.writeWithRetry('PUT', `customers/${linked.session}`, { attributes: body.visitor })
        body.visitor = {}
      }
      if (Object.keys({ ...body.visitor, ...body.conversation }).length > 0)
        await api.writeWithRetry('PUT', `conversations/${conversation.session}/attributes`, body)
      await Promise.all([conversation.refresh(), linked && conversation.pane.reload('customer')])
      onClose()
    } catch {
      setRefused(true)
    }
  }
  return (
    <form
      class="attributes"
      onSubmit={event => {
        event.preventDefault()
        void save(event.currentTarget)
      }}
      onKeyDown={event => {
        if (event.key !== 'Escape') return
        event.preventDefault()
        onClose()
      }}
    >
      {attributes.map(attribute => (
        // biome-ignore lint/a11y/noLabelWithoutControl: `Value` renders the control
        <label key={`${attribute.whose} ${attribute.name}`}>
          <span class="truncate" dir="auto">
            {titleOf(attribute)}
          </span>
          <Value attribute={attribute} value={view.attributes[attribute.whose][attribute.name] ?? ''} />
        </label>
      ))}
      {isRefused && (
        <p class="hint error" role="alert">
          {t('visitor.invalid_value')}
        </p>
      )}
      <p class="attribute-actions">
        <button type="button" class="btn ghost small" onClick={onClose}>
          {t('cancel')}
        </button>
        <button type="submit" class="btn small">
          {t('visitor.save')}
        </button>
      </p>
    </form>
  )
}

function parseValue({ type }: AttributeView, text: string): string | number | boolean | null {
  if (!text) return null
  if (type === 'number') return Number(text)
  return type === 'boolean' ? text === 'true' : text
}

function Value({ attribute: { whose, name, type, options }, value }: { attribute: AttributeView; value: string }) {
  const t = useVisitorWords()
  const field = `${whose} ${name}`
  if (type === 'choice' || type === 'boolean') {
    const choices =
      type === 'choice'
        ? options.map(each => [each, each])
        : [
            ['true', t('visitor.yes')],
            ['false', t('visitor.no')],
          ]
    return (
      <select class="input" name={field} defaultValue={value}>
        <option value="" />
        {choices.map(([each, shown]) => (
          <option key={each} value={each} selected={each === value}>
            {shown}
          </option>
        ))}
      </select>
    )
  }
  if (type === 'date') return <input class="input" type="date" name={field} defaultValue={value} />
  if (type === 'number') return <input class="input" type="number" step="any" name={field} defaultValue={value} />
  return <input class="input" type="text" name={field} defaultValue={value} dir="auto" />
}
