// All admin pages, and the sections that are their tabs. A section's code is loaded when it is opened.

import type { EndToEndView, Role } from '../api/types.ts'
import { bubble } from '../ui/action-icons.ts'
import { bolt, chart, inbox, shield, users } from '../ui/console-icons.ts'
import { lazy } from '../ui/lazy.tsx'
import { findLast } from '../ui/list.ts'
import type { HelpTarget } from '../ui/manual.ts'
import { helpBySection } from './help.ts'
import { link } from './icons.ts'
import type { AdminKey } from './words.ts'

/** A tab of a page, or all of a page without tabs. */
export interface Section {
  /** The URL fragment. It can be followed by a slash and the name of an item. */
  id: string
  name: AdminKey
  /** The roles that can open the section. */
  roles: readonly Role[]
  help: HelpTarget
  View: ReturnType<typeof lazy<object>>
  /** The tab of a rare feature is listed only while it is open or in use. Its URL and the search always open it. */
  usage?: { path: string; isInUse(response: unknown): boolean }
}

/** An entry of the navigation. Pages and groups are not part of URLs, so a section can move without breaking links. */
export interface Page {
  name: AdminKey
  sections: readonly [Section, ...Section[]]
}

/** A heading in the navigation. Without a name, its pages are listed at the top level. */
export interface Group {
  name?: AdminKey
  icon: string
  pages: readonly Page[]
}

export const ADMINS: readonly Role[] = ['admin', 'owner']
const SUPERVISORS: readonly Role[] = ['supervisor', ...ADMINS]
const REPORT_READERS: readonly Role[] = ['viewer', ...SUPERVISORS]

const section = (
  id: keyof typeof helpBySection,
  name: AdminKey,
  load: Parameters<typeof lazy<object>>[0],
  roles = ADMINS,
): Section => ({
  id,
  name,
  roles,
  help: helpBySection[id],
  View: lazy<object>(load),
})

const page = (name: AdminKey, ...sections: Page['sections']): Page => ({ name, sections })

const pageWithoutTabs = (...args: Parameters<typeof section>): Page => page(args[1], section(...args))

export const groups: readonly Group[] = [
  {
    name: 'group.channels',
    icon: bubble,
    pages: [
      pageWithoutTabs('mail', 'nav.mail', () => import('./email/email.tsx').then(file => file.Email)),
      page(
        'nav.widget',
        section('appearance', 'tab.appearance', () =>
          import('./appearance/appearance.tsx').then(file => file.Appearance),
        ),
        section('install', 'tab.install', () => import('./appearance/install.tsx').then(file => file.Install)),
        section('link', 'tab.link', () => import('./appearance/chat-link.tsx').then(file => file.ChatLink)),
        section('identity', 'tab.identity', () => import('./integrations/identity.tsx').then(file => file.Identity)),
      ),
      pageWithoutTabs('channels', 'nav.channels', () => import('./channels/channels.tsx').then(file => file.Channels)),
      page(
        'help_center.title',
        section('bots/knowledge', 'tab.knowledge', () => import('./bots/knowledge.tsx').then(file => file.Knowledge)),
        section('bots/sources', 'tab.sources', () => import('./bots/sources.tsx').then(file => file.Sources)),
      ),
    ],
  },
  {
    name: 'group.team',
    icon: users,
    pages: [
      pageWithoutTabs('people', 'tab.people', () => import('./people/people.tsx').then(file => file.People)),
      pageWithoutTabs('teams', 'tab.teams', () => import('./people/teams.tsx').then(file => file.Teams)),
    ],
  },
  {
    name: 'group.inbox',
    icon: inbox,
    pages: [
      page(
        'nav.fields',
        section('attributes', 'tab.ticket_fields', () =>
          import('./labels/attributes.tsx').then(file => file.TicketFields),
        ),
        section('attributes/customer', 'tab.customer_fields', () =>
          import('./labels/attributes.tsx').then(file => file.CustomerFields),
        ),
        section('labels', 'tab.labels', () => import('./labels/labels.tsx').then(file => file.Labels), SUPERVISORS),
      ),
      page(
        'nav.replies',
        section('canned', 'tab.canned', () => import('./replies/canned.tsx').then(file => file.Canned), SUPERVISORS),
        section('macros', 'tab.macros', () => import('./replies/macros.tsx').then(file => file.Macros), SUPERVISORS),
      ),
      pageWithoutTabs('bots/actions', 'tab.bot_actions', () => import('./bots/actions.tsx').then(file => file.Actions)),
    ],
  },
  {
    name: 'group.automation',
    icon: bolt,
    pages: [
      page(
        'nav.rules',
        section(
          'automations',
          'tab.automations',
          () => import('./automation/automations.tsx').then(file => file.Automations),
          SUPERVISORS,
        ),
        section('routing', 'tab.routing', () => import('./routing/routing.tsx').then(file => file.Routing)),
        section(
          'triggers',
          'tab.triggers',
          () => import('./replies/triggers.tsx').then(file => file.Triggers),
          SUPERVISORS,
        ),
      ),
      page(
        'nav.sla',
        section('sla', 'tab.sla', () => import('./sla/sla.tsx').then(file => file.Sla), SUPERVISORS),
        section('hours', 'hours.title', () => import('./routing/hours.tsx').then(file => file.BusinessHours)),
      ),
      page(
        'nav.bots',
        section('bots', 'nav.bots', () => import('./bots/bots.tsx').then(file => file.Bots), SUPERVISORS),
        section('bots/review', 'tab.review', () => import('./bots/review.tsx').then(file => file.Review)),
      ),
      pageWithoutTabs('bots/llms', 'tab.llms', () => import('./bots/llms.tsx').then(file => file.Llms)),
    ],
  },
  {
    name: 'group.security',
    icon: shield,
    pages: [
      pageWithoutTabs('sign-in', 'tab.sign_in', () => import('./people/sign-in.tsx').then(file => file.SignIn)),
      page(
        'nav.data',
        section('retention', 'tab.retention', () => import('./data/retention.tsx').then(file => file.Retention)),
        section('import', 'tab.imports', () => import('./data/imports.tsx').then(file => file.Imports)),
        {
          ...section('encryption', 'tab.encryption', () =>
            import('./encryption/encryption.tsx').then(file => file.Encryption),
          ),
          // A site that has turned encryption off still needs its keys to read earlier conversations.
          usage: { path: 'end-to-end', isInUse: (view: EndToEndView) => Boolean(view.signing_key) },
        },
      ),
      pageWithoutTabs(
        'blocklist',
        'tab.blocklist',
        () => import('./data/blocklist.tsx').then(file => file.Blocklist),
        SUPERVISORS,
      ),
      pageWithoutTabs('audit', 'tab.audit', () => import('./data/audit.tsx').then(file => file.Audit)),
    ],
  },
  {
    name: 'group.developers',
    icon: link,
    pages: [
      page(
        'api.title',
        section('api-keys', 'tab.api_keys', () => import('./integrations/api-keys.tsx').then(file => file.ApiKeys)),
        section('api', 'tab.api_reference', () => import('./integrations/api.tsx').then(file => file.Api)),
      ),
      pageWithoutTabs('webhooks', 'tab.webhooks', () =>
        import('./integrations/webhooks.tsx').then(file => file.Webhooks),
      ),
      pageWithoutTabs('plugins', 'tab.plugins', () => import('./plugins/plugins.tsx').then(file => file.Plugins)),
    ],
  },
  {
    icon: chart,
    pages: [
      page(
        'nav.reports',
        section(
          'reports',
          'nav.reports',
          () => import('./reports/reports.tsx').then(file => file.Reports),
          REPORT_READERS,
        ),
        {
          ...section(
            'experiments',
            'tab.experiments',
            () => import('./experiments/experiments.tsx').then(file => file.Experiments),
            REPORT_READERS,
          ),
          usage: { path: 'experiments', isInUse: (list: { experiments: unknown[] }) => list.experiments.length > 0 },
        },
      ),
    ],
  },
]

export const sections = groups.flatMap(group => group.pages).flatMap(({ sections }) => sections)

/** The groups, pages and sections that a role may use. */
export function groupsFor(role: Role): Group[] {
  const permitted = ({ name, sections }: Page) => {
    const [first, ...others] = sections.filter(({ roles }) => roles.includes(role))
    return first ? [page(name, first, ...others)] : []
  }
  return groups
    .map(group => ({ ...group, pages: group.pages.flatMap(permitted) }))
    .filter(({ pages }) => pages.length > 0)
}

const byIdLength = [...sections].sort((a, b) => a.id.length - b.id.length)

/** Returns the section for a URL fragment, or the role's start page if the section is unknown or not allowed. */
export function sectionForHash(hash: string, role: Role): string {
  // The longest match wins, so that "bots/knowledge" is not taken for an item of "bots".
  const found = findLast(byIdLength, ({ id }) => `${hash}/`.startsWith(`#${id}/`))
  return found?.roles.includes(role) ? found.id : ADMINS.includes(role) ? 'appearance' : 'reports'
}

/** The console's list of customers, whose own pages export and erase their data. */
export const CUSTOMERS_URL = '../console/#customers'
