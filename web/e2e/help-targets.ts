// The targets of all pages' help links, for the tests that check them.
import { helpBySection as adminHelp } from '../admin/help.ts'
import { helpBySection as clusterHelp } from '../cluster/help.ts'
import { consoleHelp } from '../console/help.ts'
import { type HelpTarget, manualPath } from '../ui/manual.ts'

export const siteTargets: readonly HelpTarget[] = [...Object.values(adminHelp), consoleHelp]
export const clusterTargets: readonly HelpTarget[] = Object.values(clusterHelp)

/** Requests every help link in both languages, and returns those whose page or anchor the node does not serve. */
export async function brokenHelpLinks(siteBase: string, adminBase: string): Promise<string[]> {
  const urls = ['en', 'zh-CN'].flatMap(language => [
    ...siteTargets.map(target => siteBase + manualPath(target, language)),
    ...clusterTargets.map(target => adminBase + manualPath(target, language)),
  ])
  const broken: string[] = []
  for (const url of new Set(urls)) {
    const response = await fetch(url)
    const html = await response.text()
    const anchor = url.split('#')[1]
    if (!response.ok || (anchor && !html.includes(`id="${anchor}"`))) broken.push(url)
  }
  return broken
}
