/** The install code for each method. `node` ends with a slash. The HTML also works when pasted as one line. */
export const SNIPPETS = {
  html: (node: string, site: string) =>
    `<script>\nwindow.$everdesk = window.$everdesk || [];\n$everdesk.push(["boot", { site: ${JSON.stringify(site)} }]);\n</script>\n<script async src="${node}widget.js"></script>`,
  tag: (node: string, site: string) => `<script async src="${node}widget.js" data-site="${site}"></script>`,
  npm: (node: string, site: string) =>
    `npm install @everdesk/widget\n\nimport { boot } from '@everdesk/widget'\n\nboot('${node}', { site: ${JSON.stringify(site)} })`,
}

/** The widget as a page of its own. Without `locale`, it uses the visitor's browser language. */
export const chatLink = (node: string, site: string, locale = '') =>
  `${node}widget/?${new URLSearchParams({ site, ...(locale && { locale }) })}`
