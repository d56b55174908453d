import { version } from '../../npm/package.json'

const bootOptions = (site: string, fingerprint?: string) =>
  `{ site: ${JSON.stringify(site)}${fingerprint ? `, fingerprint: "${fingerprint}"` : ''} }`

/** The install code for each method. `node` ends with a slash. The HTML also works when pasted as one line. */
export const SNIPPETS = {
  html: (node: string, site: string, fingerprint?: string) =>
    `<script>\nwindow.$everdesk = window.$everdesk || [];\n$everdesk.push(["boot", ${bootOptions(site, fingerprint)}]);\n</script>\n<script async src="${node}widget.js"></script>`,
  tag: (node: string, site: string, fingerprint?: string) =>
    `<script async src="${node}widget.js" data-site="${site}"${fingerprint ? ` data-fingerprint="${fingerprint}"` : ''}></script>`,
  npm: (node: string, site: string, fingerprint?: string) =>
    `import { boot } from '@everdesk/widget'\n\nboot('${node}', ${bootOptions(site, fingerprint)})`,
}

/** The package is not in a registry, so it is installed from the node. */
export const npmInstallCommand = (node: string) => `npm install ${node}widget/everdesk-widget-${version}.tgz`

/** The URL of the standalone chat page. Empty `options` are omitted. */
export function chatLink(
  node: string,
  site: string,
  options: { locale?: string; team?: string; fingerprint?: string } = {},
): string {
  const query = Object.entries({ site, ...options }).filter(([, value]) => value)
  return `${node}widget/?${new URLSearchParams(query)}`
}
