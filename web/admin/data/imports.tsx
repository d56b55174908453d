import { useEffect } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { Code } from '../components/code.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type Runs = SiteResponse<'Imports'>

const PATH = 'imports'
const REFRESH_MS = 3000
/** A running command reports its progress every few seconds. */
const SILENCE_MS = 120_000

/** The commands that import and export the site's history, and the progress of imports. */
export function Imports() {
  const t = useWords()
  const site = useSite()
  const resource = useResource<Runs>(PATH)
  useEffect(() => {
    const timer = setInterval(() => document.hidden || void site.load(PATH), REFRESH_MS)
    return () => clearInterval(timer)
  }, [site])
  const url = `--url ${location.origin}${location.pathname.replace(/\/admin\/.*$|\/$/, '')}`
  const chatwoot = 'everdesk import chatwoot history --chatwoot-url https://chatwoot.example.com --account 1'
  const commands = [
    ['imports.directory', `everdesk import history ${url}`],
    ['imports.chatwoot', `CHATWOOT_TOKEN=TOKEN ${chatwoot} ${url}`],
    ['imports.export', `everdesk export history ${url}`],
  ] as const
  return (
    <>
      <p class="description">{t('imports.description')}</p>
      <AsyncContent path={PATH} resource={resource}>
        {({ imports }) => imports.map(run => <Run key={run.source} run={run} />)}
      </AsyncContent>
      {commands.map(([key, command]) => (
        <section key={key} class="import-command">
          <SectionTitle text={t(key)} />
          <p class="description">
            {t(`${key}_hint`)
              .split(/(--[a-z-]+)/)
              .map((part, at) =>
                at % 2 ? (
                  <code key={part} class="import-flag">
                    {part}
                  </code>
                ) : (
                  part
                ),
              )}
          </p>
          <Code label={t(key)} text={`EVERDESK_API_KEY=KEY ${command}`} />
        </section>
      ))}
    </>
  )
}

function Run({ run }: { run: Runs['imports'][number] }) {
  const t = useWords()
  const unfinished = Date.now() - run.at_ms > SILENCE_MS ? 'imports.silent' : 'imports.running'
  const text = t(run.finished ? 'imports.finished' : unfinished, { done: run.messages_done, total: run.messages })
  return (
    <section>
      <SectionTitle text={run.source} />
      {!run.finished && <progress aria-label={run.source} value={run.messages_done} max={run.messages || 1} />}
      <p>{text}</p>
      {run.rejected_count > 0 && (
        <>
          <p class="hint error">{t('imports.rejected', { total: run.rejected_count })}</p>
          <ul>
            {run.rejected.map(({ line, cause }) => (
              <li key={line}>{t('imports.line', { line: String(line), cause })}</li>
            ))}
          </ul>
        </>
      )}
    </section>
  )
}
