import { useWords } from '../words.ts'
import { plainText } from './entry.ts'
import type { Entry } from './types.ts'

const SHOWN_MAX = 5

/** The server's messages about an import. */
export function Warnings({ warnings }: { warnings: readonly string[] }) {
  const t = useWords()
  const list = (items: readonly string[]) => (
    <ul class="import-warnings" lang="en">
      {items.map((warning, index) => (
        <li key={index}>{warning}</li>
      ))}
    </ul>
  )
  return (
    <div class="notice import-warnings">
      {list(warnings.slice(0, SHOWN_MAX))}
      {warnings.length > SHOWN_MAX && (
        <details>
          <summary>{t('knowledge.more_warnings', { n: warnings.length - SHOWN_MAX })}</summary>
          {list(warnings.slice(SHOWN_MAX))}
        </details>
      )}
    </div>
  )
}

/** The first entries of an import. `entries` is the number of all of them. */
export function Preview({ preview, entries }: { preview: readonly Entry[]; entries: number }) {
  const t = useWords()
  if (preview.length === 0) return null
  return (
    <div class="sheet-section">
      <dl class="preview-rows">
        {preview.slice(0, SHOWN_MAX).map(({ name, questions, answer, agents_only }) => (
          <div key={name}>
            <dt dir="auto">
              {name}
              <small class="hint">
                {questions.length > 0 || agents_only
                  ? t('knowledge.phrasings_count', { n: questions.length })
                  : t('knowledge.llm_only')}
              </small>
            </dt>
            <dd class="truncate" dir="auto">
              {plainText(answer)}
            </dd>
          </div>
        ))}
      </dl>
      {entries > SHOWN_MAX && <p class="hint">{t('knowledge.preview_more', { n: entries - SHOWN_MAX })}</p>}
    </div>
  )
}
