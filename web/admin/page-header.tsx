import type { Ref } from 'preact'
import { HelpLink } from '../ui/help-link.tsx'
import type { Page, Section } from './sections.ts'
import { useResource } from './site/use-site.ts'
import { useWords } from './words.ts'

interface Props {
  page: Page
  section: Section
  /** Receives the element that holds the section's `PageActions`. */
  actionsRef: Ref<HTMLDivElement>
}

/** The page's heading, buttons and tabs. It stays mounted while the tab changes, so the focus stays on the tab. */
export function PageHeader({ page, section, actionsRef }: Props) {
  const t = useWords()
  const isInUse = useUsage(page)
  const tabs = page.sections.filter(each => each === section || !each.usage || isInUse)
  // A single tab is shown only if it says more than the heading.
  const hasTabs = tabs.length > 1 || t(section.name) !== t(page.name)
  return (
    <header class="page-header">
      <div class="title">
        <h1>{t(page.name)}</h1>
        <HelpLink target={section.help} label={t('manual.help')} />
        <span class="spacer" />
        <div class="page-actions" ref={actionsRef} />
      </div>
      {hasTabs && (
        <nav class="page-tabs" aria-label={t('admin.tabs')}>
          {tabs.map(({ id, name }) => (
            <a key={id} href={`#${id}`} aria-current={id === section.id ? 'page' : undefined}>
              {t(name)}
            </a>
          ))}
        </nav>
      )}
    </header>
  )
}

/** Whether the site uses the page's rare feature. A page has at most one. */
function useUsage({ sections }: Page): boolean {
  const usage = sections.find(each => each.usage)?.usage
  const { value } = useResource(usage?.path ?? null)
  return usage !== undefined && value !== null && usage.isInUse(value)
}
