// All admin pages. Each section has its own URL, and its code is loaded when it is opened.

import type { Role } from '../api/types.ts'
import { bubble, clock, mail } from '../ui/action-icons.ts'
import { bolt, shield, tag, users } from '../ui/console-icons.ts'
import { lazy } from '../ui/lazy.tsx'
import { findLast } from '../ui/list.ts'
import { chart, link, palette, robot, route } from './icons.ts'
import type { AdminKey } from './words.ts'

export interface Section {
  /** The URL fragment. It can be followed by a slash and the name of an item. */
  id: string
  name: AdminKey
  /** The roles that can open the section. */
  roles: readonly Role[]
  View: ReturnType<typeof lazy<object>>
}

export interface Page {
  name: AdminKey
  icon: string
  sections: readonly [Section, ...Section[]]
}

export const ADMINS: readonly Role[] = ['admin', 'owner']
const SUPERVISORS: readonly Role[] = ['supervisor', ...ADMINS]
const REPORT_READERS: readonly Role[] = ['viewer', ...SUPERVISORS]

const section = (id: string, name: AdminKey, load: Parameters<typeof lazy<object>>[0], roles = ADMINS): Section => ({
  id,
  name,
  roles,
  View: lazy<object>(load),
})

export const pages: readonly [Page, ...Page[]] = [
  {
    name: 'nav.appearance',
    icon: palette,
    sections: [
      section('appearance', 'tab.widget', () => import('./appearance/appearance.tsx').then(file => file.Appearance)),
      section('install', 'tab.install', () => import('./appearance/install.tsx').then(file => file.Install)),
      section('link', 'tab.link', () => import('./appearance/chat-link.tsx').then(file => file.ChatLink)),
    ],
  },
  {
    name: 'nav.channels',
    icon: bubble,
    sections: [
      section('channels', 'nav.channels', () => import('./channels/channels.tsx').then(file => file.Channels)),
    ],
  },
  {
    name: 'nav.people',
    icon: users,
    sections: [
      section('people', 'tab.people', () => import('./people/people.tsx').then(file => file.People)),
      section('teams', 'tab.teams', () => import('./people/teams.tsx').then(file => file.Teams)),
      section('sign-in', 'tab.sign_in', () => import('./people/sign-in.tsx').then(file => file.SignIn)),
    ],
  },
  {
    name: 'nav.routing',
    icon: route,
    sections: [section('routing', 'nav.routing', () => import('./routing/routing.tsx').then(file => file.Routing))],
  },
  {
    name: 'nav.sla',
    icon: clock,
    sections: [section('sla', 'nav.sla', () => import('./sla/sla.tsx').then(file => file.Sla), SUPERVISORS)],
  },
  {
    name: 'nav.bots',
    icon: robot,
    sections: [
      section('bots', 'nav.bots', () => import('./bots/bots.tsx').then(file => file.Bots)),
      section('bots/knowledge', 'tab.knowledge', () => import('./bots/knowledge.tsx').then(file => file.Knowledge)),
      section('bots/sources', 'tab.sources', () => import('./bots/sources.tsx').then(file => file.Sources)),
      section('bots/review', 'tab.review', () => import('./bots/review.tsx').then(file => file.Review)),
      section('bots/actions', 'tab.bot_actions', () => import('./bots/actions.tsx').then(file => file.Actions)),
      section('bots/llms', 'tab.llms', () => import('./bots/llms.tsx').then(file => file.Llms)),
    ],
  },
  {
    name: 'nav.replies',
    icon: bolt,
    sections: [
      section(
        'triggers',
        'tab.triggers',
        () => import('./replies/triggers.tsx').then(file => file.Triggers),
        SUPERVISORS,
      ),
      section('canned', 'tab.canned', () => import('./replies/canned.tsx').then(file => file.Canned), SUPERVISORS),
      section('macros', 'tab.macros', () => import('./replies/macros.tsx').then(file => file.Macros), SUPERVISORS),
    ],
  },
  {
    name: 'nav.labels',
    icon: tag,
    sections: [
      section('labels', 'tab.labels', () => import('./labels/labels.tsx').then(file => file.Labels), SUPERVISORS),
      section('attributes', 'tab.attributes', () => import('./labels/attributes.tsx').then(file => file.Attributes)),
    ],
  },
  {
    name: 'nav.integrations',
    icon: link,
    sections: [
      section('webhooks', 'tab.webhooks', () => import('./integrations/webhooks.tsx').then(file => file.Webhooks)),
      section('plugins', 'tab.plugins', () => import('./plugins/plugins.tsx').then(file => file.Plugins)),
      section('api-keys', 'tab.api_keys', () => import('./integrations/api-keys.tsx').then(file => file.ApiKeys)),
      section('identity', 'tab.identity', () => import('./integrations/identity.tsx').then(file => file.Identity)),
      section('api', 'api.title', () => import('./integrations/api.tsx').then(file => file.Api)),
    ],
  },
  {
    name: 'nav.mail',
    icon: mail,
    sections: [section('mail', 'nav.mail', () => import('./integrations/mail.tsx').then(file => file.Mail))],
  },
  {
    name: 'nav.data',
    icon: shield,
    sections: [
      section('audit', 'tab.audit', () => import('./data/audit.tsx').then(file => file.Audit)),
      section('retention', 'tab.retention', () => import('./data/retention.tsx').then(file => file.Retention)),
      section('encryption', 'tab.encryption', () =>
        import('./encryption/encryption.tsx').then(file => file.Encryption),
      ),
      section('visitors', 'tab.visitors', () => import('./data/visitors.tsx').then(file => file.Visitors)),
      section(
        'blocklist',
        'tab.blocklist',
        () => import('./data/blocklist.tsx').then(file => file.Blocklist),
        SUPERVISORS,
      ),
    ],
  },
  {
    name: 'nav.reports',
    icon: chart,
    sections: [
      section(
        'reports',
        'nav.reports',
        () => import('./reports/reports.tsx').then(file => file.Reports),
        REPORT_READERS,
      ),
      section(
        'experiments',
        'tab.experiments',
        () => import('./experiments/experiments.tsx').then(file => file.Experiments),
        REPORT_READERS,
      ),
    ],
  },
]

export const sections = pages.flatMap(page => page.sections as readonly Section[])

/** The pages and sections that a role may use. */
export const pagesFor = (role: Role): Page[] =>
  pages.flatMap(page => {
    const [first, ...others] = page.sections.filter(({ roles }) => roles.includes(role))
    return first ? [{ ...page, sections: [first, ...others] }] : []
  })

/** Returns the section for a URL fragment, or the role's start page if the section is unknown or not allowed. */
export function sectionForHash(hash: string, role: Role): string {
  // The last match is the longest, because "bots/knowledge" is listed after "bots".
  const found = findLast(sections, ({ id }) => `${hash}/`.startsWith(`#${id}/`))
  return found?.roles.includes(role) ? found.id : ADMINS.includes(role) ? 'appearance' : 'reports'
}
