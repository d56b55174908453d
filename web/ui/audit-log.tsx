import { useEffect, useState } from 'preact/hooks'
import type { Override, SiteResponse } from '../api/schemas.ts'
import './audit-log.css'
import { useSharedWords } from './shared-words.ts'

/** Both APIs return the same entries. This type narrows `phase`, which is a plain string in the schema. */
type Entry = Override<SiteResponse<'EntryView'>, { phase: 'begun' | 'done' | 'refused' | 'told' }>

export type AuditPage = Override<SiteResponse<'AuditView'>, { entries: readonly Entry[] }>

interface AuditLogProps {
  read: (query: string) => Promise<AuditPage>
  /** Runs an action and shows its error to the user if it fails. */
  act: (work: () => Promise<void>) => Promise<boolean>
  /** Returns the display name of an actor, such as `agent:a17`. */
  nameOf: (who: string) => string
  /** Describes the target of an action in the user's language. */
  describeTarget?: (target: string) => string | null
}

const PAGE = 200

/** Lists the actions of admins or operators, newest first. */
export function AuditLog({ read, act, nameOf, describeTarget = () => null }: AuditLogProps) {
  const t = useSharedWords()
  const [entries, setEntries] = useState<readonly Entry[] | null>(null)
  const [next, setNext] = useState<number | null>(null)
  /** The API pages forward from a seq, so an earlier page starts `PAGE` entries before the oldest loaded one. */
  const load = (before: number | null) =>
    act(async () => {
      const end = before ?? (await read('limit=1')).head.seq + 1
      const after = Math.max(0, end - 1 - PAGE)
      const page = await read(`after=${after}&limit=${PAGE}`)
      const found = page.entries.filter(({ seq }) => seq < end)
      setEntries(all => [...(before === null ? [] : (all ?? [])), ...[...found].reverse()])
      setNext(after > page.cut.seq ? after + 1 : null)
    })
  useEffect(() => void load(null), [])
  // Each action has a start entry and an end entry, which are shown as one row.
  const ended = new Set(entries?.map(({ begun }) => begun))
  const shown = entries?.filter(({ phase, seq }) => phase !== 'begun' || !ended.has(seq)) ?? []
  const time = new Intl.DateTimeFormat(t.locale, { dateStyle: 'medium', timeStyle: 'medium' })
  return (
    <>
      <button type="button" class="btn small audit-page" onClick={() => void load(null)}>
        {t('audit.show_latest')}
      </button>
      {entries !== null && shown.length === 0 && <p>{t('audit.empty')}</p>}
      {shown.length > 0 && (
        <div class="audit">
          <table>
            <thead>
              <tr>
                <th>{t('audit.time')}</th>
                <th>{t('audit.user')}</th>
                <th>{t('audit.action')}</th>
                <th>{t('audit.ip_address')}</th>
              </tr>
            </thead>
            <tbody>
              {shown.map(({ seq, ts_ms, who, method, target, phase, status, address }) => (
                <tr key={seq}>
                  <td class="numeric">{time.format(ts_ms)}</td>
                  <td dir="auto">{nameOf(who)}</td>
                  <td>
                    {describeTarget(target) && <span>{describeTarget(target)} </span>}
                    <code class="muted">
                      {method} {target.replace(/^\/(admin\/)?v1\//, '')}
                    </code>
                    {phase === 'refused' && <span class="tag warn">{t('audit.denied')}</span>}
                    {phase === 'begun' && <span class="tag">{t('audit.outcome_unknown')}</span>}
                    {phase === 'done' && status >= 400 && <span class="tag warn">{status}</span>}
                  </td>
                  <td class="muted numeric">{address}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {next !== null && (
        <button type="button" class="btn audit-page" onClick={() => void load(next)}>
          {t('audit.show_older')}
        </button>
      )}
    </>
  )
}
