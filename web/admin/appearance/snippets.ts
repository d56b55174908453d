/** The install code for each method. `node` ends with a slash. The HTML also works when pasted as one line. */
export const SNIPPETS = {
  html: (node: string, site: string) =>
    `<script>\nwindow.$everdesk = window.$everdesk || [];\n$everdesk.push(["boot", { site: ${JSON.stringify(site)} }]);\n</script>\n<script async src="${node}widget.js"></script>`,
  tag: (node: string, site: string) => `<script async src="${node}widget.js" data-site="${site}"></script>`,
  npm: (node: string, site: string) =>
    `npm install @everdesk/widget\n\nimport { boot } from '@everdesk/widget'\n\nboot('${node}', { site: ${JSON.stringify(site)} })`,
}

/** The URL of the widget as a page of its own. Empty `options` are left out. */
export function chatLink(node: string, site: string, options: { locale?: string; team?: string } = {}): string {
  const query = Object.entries({ site, ...options }).filter(([, value]) => value)
  return `${node}widget/?${new URLSearchParams(query)}`
}
