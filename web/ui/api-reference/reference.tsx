import { useMemo, useState } from 'preact/hooks'
import { matchesQuery } from '../find-text.ts'
import { useSharedWords } from '../shared-words.ts'
import { type Document, type Field, type Route, routesOf, Schemas } from './document.ts'
import './reference.css'
import { type Send, TryRequest } from './try.tsx'

interface ReferenceProps {
  document: Document
  /** The API's base URL, without a trailing slash. */
  base: string
  /** The URL of the OpenAPI document. */
  source: string
  send: Send
}

/** Lists all routes of an API and lets the user try them. The descriptions come from the node and are in English. */
export function ApiReference({ document, base, source, send }: ReferenceProps) {
  const t = useSharedWords()
  const [query, setQuery] = useState('')
  const schemas = useMemo(() => new Schemas(document), [document])
  const routes = useMemo(() => routesOf(document), [document])
  const words = query.split(/\s+/)
  const matches = ({ method, path, summary }: Route) =>
    words.every(word => matchesQuery(`${method} ${path} ${summary}`, word))
  const shown = routes.filter(matches)
  const groups = [...new Set(shown.map(({ group }) => group))]
  return (
    <div class="api">
      <p class="description" lang="en">
        {document.info.description}
      </p>
      <div class="api-search">
        <input
          class="input"
          type="search"
          aria-label={t('api.search')}
          placeholder={t('api.search')}
          value={query}
          onInput={event => setQuery(event.currentTarget.value)}
        />
        <a href={source} target="_blank" rel="noopener">
          {t('api.specification')}
        </a>
      </div>
      {shown.length === 0 && <p role="status">{t('api.no_matches')}</p>}
      {groups.map(group => (
        <section key={group} aria-label={group} lang="en">
          <h2>{group}</h2>
          {shown
            .filter(route => route.group === group)
            .map(route => (
              <RouteRow key={`${route.method} ${route.path}`} route={route} schemas={schemas} base={base} send={send} />
            ))}
        </section>
      ))}
    </div>
  )
}

interface RouteProps {
  route: Route
  schemas: Schemas
  base: string
  send: Send
}

function RouteRow({ route, schemas, base, send }: RouteProps) {
  const t = useSharedWords()
  const [isOpen, setOpen] = useState(false)
  const fields = isOpen && route.body ? schemas.fields(route.body) : []
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>
        <span class={`method ${route.method.toLowerCase()}`}>{route.method}</span>
        <code>{route.path}</code>
        <span class="muted">{route.summary}</span>
      </summary>
      {isOpen && (
        <div class="api-route">
          <p>{route.description}</p>
          {fields.length > 0 && <Fields title={t('api.body')} fields={fields} />}
          <TryRequest route={route} schemas={schemas} base={base} send={send} />
          <h3 lang={t.language}>{t('api.responses')}</h3>
          <dl class="api-responses">
            {route.responses.map(([status, meaning]) => (
              <div key={status}>
                <dt>{status}</dt>
                <dd>{meaning}</dd>
              </div>
            ))}
          </dl>
        </div>
      )}
    </details>
  )
}

function Fields({ title, fields }: { title: string; fields: readonly Field[] }) {
  const t = useSharedWords()
  return (
    <>
      <h3 lang={t.language}>{title}</h3>
      <dl class="api-fields">
        {fields.map(({ name, type, isRequired, description }) => (
          <div key={name}>
            <dt>
              <code>{name}</code> <span class="muted">{type}</span>{' '}
              {isRequired && (
                <span class="tag" lang={t.language}>
                  {t('api.required')}
                </span>
              )}
            </dt>
            <dd>{description}</dd>
          </div>
        ))}
      </dl>
    </>
  )
}
