// All admin pages. Each section has its own URL, and its code is loaded when it is opened.

import type { Role } from '../api/types.ts'
import { bubble } from '../ui/action-icons.ts'
import { bolt, chart, inbox, shield, users } from '../ui/console-icons.ts'
import { lazy } from '../ui/lazy.tsx'
import { findLast } from '../ui/list.ts'
import type { HelpTarget } from '../ui/manual.ts'
import { helpBySection } from './help.ts'
import { link, robot } from './icons.ts'
import type { AdminKey } from './words.ts'

export interface Section {
  /** The URL fragment. It can be followed by a slash and the name of an item. */
  id: string
  name: AdminKey
  /** The roles that can open the section. */
  roles: readonly Role[]
  help: HelpTarget
  View: ReturnType<typeof lazy<object>>
}

/** A heading in the navigation. Groups are not part of URLs, so a section can move without breaking links. */
export interface Group {
  name: AdminKey
  icon: string
  sections: readonly Section[]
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

export const groups: readonly Group[] = [
  {
    name: 'group.channels',
    icon: bubble,
    sections: [
      section('mail', 'nav.mail', () => import('./email/email.tsx').then(file => file.Email)),
      section('channels', 'nav.channels', () => import('./channels/channels.tsx').then(file => file.Channels)),
      section('appearance', 'nav.appearance', () =>
        import('./appearance/appearance.tsx').then(file => file.Appearance),
      ),
      section('install', 'tab.install', () => import('./appearance/install.tsx').then(file => file.Install)),
      section('link', 'tab.link', () => import('./appearance/chat-link.tsx').then(file => file.ChatLink)),
    ],
  },
  {
    name: 'group.team',
    icon: users,
    sections: [
      section('people', 'tab.people', () => import('./people/people.tsx').then(file => file.People)),
      section('teams', 'tab.teams', () => import('./people/teams.tsx').then(file => file.Teams)),
    ],
  },
  {
    name: 'group.automation',
    icon: bolt,
    sections: [
      section(
        'automations',
        'tab.automations',
        () => import('./automation/automations.tsx').then(file => file.Automations),
        SUPERVISORS,
      ),
      section('routing', 'nav.routing', () => import('./routing/routing.tsx').then(file => file.Routing)),
      section('sla', 'nav.sla', () => import('./sla/sla.tsx').then(file => file.Sla), SUPERVISORS),
      section(
        'triggers',
        'tab.triggers',
        () => import('./replies/triggers.tsx').then(file => file.Triggers),
        SUPERVISORS,
      ),
      section('macros', 'tab.macros', () => import('./replies/macros.tsx').then(file => file.Macros), SUPERVISORS),
    ],
  },
  {
    name: 'group.security',
    icon: shield,
    sections: [
      section('sign-in', 'tab.sign_in', () => import('./people/sign-in.tsx').then(file => file.SignIn)),
      section('visitors', 'tab.visitors', () => import('./data/visitors.tsx').then(file => file.Visitors)),
      section('retention', 'tab.retention', () => import('./data/retention.tsx').then(file => file.Retention)),
      section('encryption', 'tab.encryption', () =>
        import('./encryption/encryption.tsx').then(file => file.Encryption),
      ),
      section(
        'blocklist',
        'tab.blocklist',
        () => import('./data/blocklist.tsx').then(file => file.Blocklist),
        SUPERVISORS,
      ),
      section('audit', 'tab.audit', () => import('./data/audit.tsx').then(file => file.Audit)),
    ],
  },
  {
    name: 'group.bots',
    icon: robot,
    sections: [
      section('bots', 'nav.bots', () => import('./bots/bots.tsx').then(file => file.Bots), SUPERVISORS),
      section('bots/knowledge', 'tab.knowledge', () => import('./bots/knowledge.tsx').then(file => file.Knowledge)),
      section('bots/sources', 'tab.sources', () => import('./bots/sources.tsx').then(file => file.Sources)),
      section('bots/review', 'tab.review', () => import('./bots/review.tsx').then(file => file.Review)),
      section('bots/actions', 'tab.bot_actions', () => import('./bots/actions.tsx').then(file => file.Actions)),
      section('bots/llms', 'tab.llms', () => import('./bots/llms.tsx').then(file => file.Llms)),
    ],
  },
  {
    name: 'group.inbox',
    icon: inbox,
    sections: [
      section('canned', 'tab.canned', () => import('./replies/canned.tsx').then(file => file.Canned), SUPERVISORS),
      section('labels', 'tab.labels', () => import('./labels/labels.tsx').then(file => file.Labels), SUPERVISORS),
      section('attributes', 'tab.attributes', () => import('./labels/attributes.tsx').then(file => file.Attributes)),
      section('import', 'tab.imports', () => import('./data/imports.tsx').then(file => file.Imports)),
    ],
  },
  {
    name: 'group.insights',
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
  {
    name: 'group.developers',
    icon: link,
    sections: [
      section('api-keys', 'tab.api_keys', () => import('./integrations/api-keys.tsx').then(file => file.ApiKeys)),
      section('webhooks', 'tab.webhooks', () => import('./integrations/webhooks.tsx').then(file => file.Webhooks)),
      section('plugins', 'tab.plugins', () => import('./plugins/plugins.tsx').then(file => file.Plugins)),
      section('identity', 'tab.identity', () => import('./integrations/identity.tsx').then(file => file.Identity)),
      section('api', 'api.title', () => import('./integrations/api.tsx').then(file => file.Api)),
    ],
  },
]

export const sections = groups.flatMap(group => group.sections)

/** The groups and sections that a role may use. */
export const groupsFor = (role: Role): Group[] =>
  groups
    .map(group => ({ ...group, sections: group.sections.filter(({ roles }) => roles.includes(role)) }))
    .filter(group => group.sections.length > 0)

/** Returns the section for a URL fragment, or the role's start page if the section is unknown or not allowed. */
export function sectionForHash(hash: string, role: Role): string {
  // The last match is the longest, because "bots/knowledge" is listed after "bots".
  const found = findLast(sections, ({ id }) => `${hash}/`.startsWith(`#${id}/`))
  return found?.roles.includes(role) ? found.id : ADMINS.includes(role) ? 'appearance' : 'reports'
}
