import type { SiteResponse } from '../api/schemas.ts'
import type { SiteApi } from '../api/site-api.ts'
import { sanitizeName } from './text.ts'
import type { erasureEn } from './words/erasure-en.ts'
import type { Translator } from './words.ts'

type Translate = Translator<keyof typeof erasureEn>

const NAMES_MAX = 5
const NUMBERS_MAX = 10

/** Describes what erasing a customer removes, and what it keeps. */
export async function fetchErasureText(api: Pick<SiteApi, 'get'>, session: string, t: Translate): Promise<string> {
  const [preview, profile] = await Promise.all([
    api.get<SiteResponse<'ErasurePreview'>>(`customers/${session}/erasure`),
    // The profile also reads other customers, whose outage must not prevent this erasure.
    api.get<SiteResponse<'CustomerProfile'>>(`customers/${session}/profile`).catch(() => null),
  ])
  const names = namesOf(profile?.identities.map(({ details }) => details) ?? [])
  const shown = names.length > NAMES_MAX ? [...names.slice(0, NAMES_MAX), '…'] : names
  const [comma, space] = t.language === 'zh-CN' ? ['、', ''] : [', ', ' ']
  const numbers = await fetchNumbers(api, [preview.linked, preview.other_threads, preview.archived_threads])
  const tickets = (key: 'linked' | 'participant' | 'archived', sessions: readonly string[]) => {
    const known = sessions.flatMap(each => numbers.get(each) ?? [])
    const list = (known.length < sessions.length ? [...known, '…'] : known).join(comma)
    const text = known.length > 0 ? t('erasure.numbers', { numbers: list }) : ''
    return sessions.length > 0 && t(`erasure.${key}`, { n: sessions.length, numbers: text })
  }
  const sentences = [
    t('erasure.warning', { n: preview.conversations }),
    names.length > 1 && t('erasure.identities', { names: shown.join(comma) }),
    tickets('linked', preview.linked),
    preview.open > 0 && t('erasure.open', { n: preview.open }),
    preview.merged_from_others > 0 && t('erasure.merged', { n: preview.merged_from_others }),
    tickets('participant', preview.other_threads),
    tickets('archived', preview.archived_threads),
    preview.may_remain_in_other_threads && t('erasure.other_threads'),
    profile?.suggestions.length !== 0 && t('erasure.kept'),
  ]
  return sentences.filter(Boolean).join(space)
}

/** The numbers of the first tickets of each list, by session. The erasure does not depend on them. */
async function fetchNumbers(api: Pick<SiteApi, 'get'>, lists: readonly (readonly string[])[]) {
  const sessions = [...new Set(lists.flatMap(list => list.slice(0, NUMBERS_MAX)))]
  const found =
    sessions.length > 0
      ? await api.get<SiteResponse<'Tickets'>>(`tickets?sessions=${sessions.join(',')}`).catch(() => null)
      : null
  const numbered = found?.tickets.filter(({ number }) => number !== null) ?? []
  return new Map(numbered.map(({ session, number }) => [session, `#${number}`]))
}

function namesOf(customers: readonly SiteResponse<'Customer'>[]): string[] {
  const names = customers.map(({ name, email, phone, user }) => sanitizeName(name ?? email ?? phone ?? user ?? ''))
  return [...new Set(names)].filter(Boolean)
}
