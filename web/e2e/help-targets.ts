// The targets of all pages' help links, for the tests that check them.
import { helpBySection as adminHelp } from '../admin/help.ts'
import { helpBySection as clusterHelp } from '../cluster/help.ts'
import { consoleHelp } from '../console/help.ts'
import type { HelpTarget } from '../ui/manual.ts'

export const siteTargets: readonly HelpTarget[] = [...Object.values(adminHelp), consoleHelp]
export const clusterTargets: readonly HelpTarget[] = Object.values(clusterHelp)
