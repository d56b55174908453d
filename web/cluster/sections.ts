// All sections, in sidebar order. They are bundled with the page, because code cannot be loaded if its node goes down.
import type { ComponentType } from 'preact'
import { save, warn } from '../ui/action-icons.ts'
import { globe, shield } from '../ui/console-icons.ts'
import { Alerts } from './alerts/alerts.tsx'
import type { Role } from './api/types.ts'
import { Audit } from './audit/audit.tsx'
import { Backups } from './backups/backups.tsx'
import { Certificates } from './certificates/certificates.tsx'
import { Drills } from './drills/drills.tsx'
import type { helpBySection } from './help.ts'
import { braces, gauge, key, lines, play, server, settings, trace, upgrade } from './icons.ts'
import { Load } from './load/load.tsx'
import { Overview } from './overview/overview.tsx'
import { Reference } from './reference/reference.tsx'
import { Settings } from './settings/settings.tsx'
import { Sites } from './sites/sites.tsx'
import { Tokens } from './tokens/tokens.tsx'
import { Trace } from './trace/trace.tsx'
import { Upgrade } from './upgrade/upgrade.tsx'
import type { ClusterKey } from './words.ts'

interface Section {
  id: keyof typeof helpBySection
  name: ClusterKey
  icon: string
  /** The lowest role that may open the section. */
  role: Role
  View: ComponentType
}

export const sections: readonly [Section, ...Section[]] = [
  { id: 'nodes', name: 'cluster.nodes', icon: server, role: 'monitor', View: Overview },
  { id: 'load', name: 'load.title', icon: gauge, role: 'monitor', View: Load },
  { id: 'alerts', name: 'alerts.title', icon: warn, role: 'monitor', View: Alerts },
  { id: 'trace', name: 'trace.title', icon: trace, role: 'viewer', View: Trace },
  { id: 'drills', name: 'drill.title', icon: play, role: 'monitor', View: Drills },
  { id: 'backups', name: 'backup.title', icon: save, role: 'monitor', View: Backups },
  { id: 'upgrade', name: 'upgrade.title', icon: upgrade, role: 'monitor', View: Upgrade },
  { id: 'settings', name: 'settings.title', icon: settings, role: 'monitor', View: Settings },
  { id: 'sites', name: 'site.title', icon: globe, role: 'monitor', View: Sites },
  { id: 'tokens', name: 'token.title', icon: key, role: 'admin', View: Tokens },
  { id: 'certificates', name: 'certificates.title', icon: shield, role: 'monitor', View: Certificates },
  { id: 'audit', name: 'audit.title', icon: lines, role: 'viewer', View: Audit },
  { id: 'api', name: 'api.title', icon: braces, role: 'monitor', View: Reference },
]
