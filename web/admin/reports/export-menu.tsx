import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { ApiError } from '../../protocol/api.ts'
import { bubble, save } from '../../ui/action-icons.ts'
import { chart } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { saveFile } from '../../ui/save-file.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { slowFetch } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { Dimension } from './dimensions.ts'
import { type Query, reportPath } from './report.ts'
import type { Interval } from './trends.tsx'

interface Props {
  query: Query
  /** The times for the list of conversations, as of the click. */
  listTimes: () => Query
  /** The reports that can be exported. */
  groupings: readonly (Interval | Dimension)[]
  /** Other controls in the same row. */
  children: ComponentChildren
}

/** Downloads the report or its conversations as CSV, with the page's date range and filter. */
export function ExportMenu({ query, listTimes, groupings, children }: Props) {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const [bytes, setBytes] = useState(0)
  const download = (name: string, route: string, more: Query = {}) =>
    act(async () => {
      setBytes(0)
      const response = await slowFetch(site, 'GET', reportPath({ ...query, ...more, language: t.language }, route))
      saveFile(`${site.account.site}-${name}.csv`, await readBody(response, setBytes))
    })
  return (
    <>
      <div class="title">
        {children}
        <span class="spacer" />
        <span class="muted numeric saved-mark">
          {state === 'busy' && t('reports.exporting', { n: Math.round(bytes / 1024) })}
        </span>
        <MenuRoot
          label={t('reports.export_csv')}
          buttonClass="btn small"
          button={
            <>
              <Icon path={save} size={14} />
              {t('reports.export_csv')}
            </>
          }
        >
          {() => (
            <>
              {groupings.map(group_by => (
                <MenuItem
                  key={group_by}
                  icon={chart}
                  onPick={() => void download(`by-${group_by}`, 'export', { group_by })}
                >
                  {t(`reports.by_${group_by}`)}
                </MenuItem>
              ))}
              {site.role !== 'viewer' && (
                <MenuItem icon={bubble} onPick={() => void download('conversations', 'conversations', listTimes())}>
                  {t('reports.conversation_list')}
                </MenuItem>
              )}
            </>
          )}
        </MenuRoot>
      </div>
      <ErrorMessage problem={problem} text="reports.export_failed" />
    </>
  )
}

/** Keeps the bytes as they are, including the byte order mark. Rejects if the server aborts the download. */
async function readBody(response: Response, onProgress: (bytes: number) => void): Promise<Blob> {
  const reader = response.body?.getReader()
  const chunks: BlobPart[] = []
  let bytes = 0
  for (;;) {
    const chunk = await reader?.read().catch(() => Promise.reject(new ApiError(0)))
    if (!chunk || chunk.done) return new Blob(chunks, { type: 'text/csv' })
    chunks.push(chunk.value)
    bytes += chunk.value.length
    onProgress(bytes)
  }
}
