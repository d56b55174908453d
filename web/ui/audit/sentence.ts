// Describes an audit entry as a sentence with names.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import type { useSharedWords } from '../shared-words.ts'
import { sanitizeName } from '../text.ts'
import { type NameOf, splitTarget } from './changes.ts'
import { SUBJECTS, type Subject, type Topic, VERBS, type Verb } from './subjects.ts'

/** Both APIs return the same entries. This type narrows `phase`, which is a plain string in the schema. */
export type Entry = Override<SiteResponse<'EntryView'>, { phase: 'begun' | 'done' | 'refused' | 'told' }>
export type Outcome = 'done' | 'denied' | 'failed' | 'unknown'
type Words = ReturnType<typeof useSharedWords>

const DEFAULT_VERBS: Readonly<Record<string, Verb>> = { GET: 'view', PUT: 'save', DELETE: 'delete' }
const LINK_SIGN_IN: Subject = ['with their new password', '站点（新密码）', { POST: 'sign in' }]
const isVariable = (segment: string) => segment === '*' || segment.startsWith('{')
const specificity = (pattern: readonly string[]) => 10 * pattern.length - pattern.filter(isVariable).length
const ROUTES = Object.entries<Record<string, Subject>>(SUBJECTS)
  .flatMap(([topic, all]) =>
    Object.entries(all).map(([path, subject]) => ({ topic: topic as Topic, pattern: path.split('/'), subject })),
  )
  .sort((a, b) => specificity(b.pattern) - specificity(a.pattern))

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment
  }
}

/** Finds the longest known route at the start of a target. Operators reach a site's routes below `sites/{site}`. */
export function parseTarget(target: string) {
  // A sign-in that also sets up a method says so in its query.
  const setup = /^\/v1\/agents\/login\/\w+\?setup=(totp|sso)$/.exec(target)?.[1]
  const path = setup ? `me/${setup}` : (/^\/(?:admin\/)?v1\/([^? ]*)/.exec(target)?.[1] ?? '')
  const find = (segments: readonly string[], site?: string) => {
    const route = ROUTES.find(({ pattern }) =>
      pattern.every((part, at) => at < segments.length && (isVariable(part) || part === segments[at])),
    )
    if (!route) return undefined
    const at = route.pattern.findIndex(part => part.startsWith('{'))
    const [kind, id] = [route.pattern[at]?.slice(1, -1) ?? '', segments[at] ?? '']
    return { ...route, kind, id, site, isExact: route.pattern.length === segments.length }
  }
  const segments = path.split('/').map(decode)
  return (segments[0] === 'sites' && find(segments.slice(2), segments[1])) || find(segments)
}

/** The ID and name of the team that an entry deleted. */
export function deletedTeam({ method, target }: Entry): [id: string, name: string] | undefined {
  const route = parseTarget(target)
  const name = splitTarget(target).changes.name?.[0]
  return method === 'DELETE' && route?.kind === 'team' && typeof name === 'string' ? [route.id, name] : undefined
}

/** The session of the customer whom an erasure kept for review. The cluster adds such an entry without a request. */
export const customerToReview = ({ target }: Entry) => /^review customer (\w+),/.exec(target)?.[1]

export const topicOf = (entry: Entry): Topic | undefined =>
  entry.target.startsWith('review ') ? 'customers' : parseTarget(entry.target)?.topic

export function outcomeOf({ phase, status }: Entry): Outcome {
  if (phase === 'begun') return 'unknown'
  if (phase === 'refused') return 'denied'
  return status >= 400 ? 'failed' : 'done'
}

export function actorName(who: string, nameOf: NameOf, t: Words): string {
  const [, kind, name = ''] = /^(\w+):(.+)$/.exec(who) ?? []
  if (kind === 'agent') return sanitizeName(nameOf(kind, name) ?? t('audit.who_agent', { name }))
  if (kind === 'key' || kind === 'token' || kind === 'node') return t(`audit.who_${kind}`, { name })
  if (who === 'founder' || who === 'unknown' || who === 'command-line' || who === 'system') return t(`audit.who_${who}`)
  return name || who
}

/** Only these routes have a dry run. On any other, the parameter must not make a change look like a preview. */
function isPreview({ method, target }: Entry): boolean {
  const query = /^\/v1\/knowledge(?:-sources\/[^/?]+)?\?([^# ]*)$/.exec(splitTarget(target).request)?.[1]
  return method === 'PUT' && query?.split('&').includes('dry_run=true') === true
}

/** Only an action that is known to have succeeded is described as done. */
export function sentenceOf(entry: Entry, nameOf: NameOf, t: Words): string {
  const session = customerToReview(entry)
  if (session) return t('audit.review_merge', { name: sanitizeName(nameOf('session', session) ?? session) })
  const limit = /^review more than (\d+) sessions /.exec(entry.target)?.[1]
  if (limit) return t('audit.review_more', { limit })
  if (entry.target.startsWith('review list ')) return t('audit.review_incomplete')
  const who = actorName(entry.who, nameOf, t)
  const route = parseTarget(entry.target)
  if (!route)
    return t('audit.other', {
      who,
      request: `${entry.method} ${sanitizeName(decode(splitTarget(entry.target).request))}`.trim(),
    })
  // The use of a link has a start and an end entry. The single entry on the same route is the sign-in that follows.
  const isLinkSignIn = outcomeOf(entry) === 'done' && entry.phase !== 'done' && entry.target === '/v1/agents/password'
  const [en, zhCN, verbs] = isLinkSignIn ? LINK_SIGN_IN : route.subject
  // An unknown route below a known one does not delete or save the whole subject.
  const fallback = entry.method === 'GET' ? 'view' : 'change'
  const usual = (route.isExact && (verbs?.[entry.method] ?? DEFAULT_VERBS[entry.method])) || fallback
  const verb = isPreview(entry) ? 'preview' : usual
  const id = route.kind === 'session' ? route.id.slice(0, 8) : route.id
  const name = `“${sanitizeName(deletedTeam(entry)?.[1] ?? nameOf(route.kind, route.id) ?? id)}”`
  const [isChinese, isDone] = [t.language === 'zh-CN', outcomeOf(entry) === 'done']
  const named = (isChinese ? zhCN : en).replace('{name}', () => name)
  const subject = route.site ? t('audit.on_site', { subject: named, site: sanitizeName(route.site) }) : named
  const action = isChinese ? VERBS[verb][1] : isDone ? VERBS[verb][0] : verb
  return t(isDone ? 'audit.did' : 'audit.tried', { who, action, subject })
}
