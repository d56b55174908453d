// The addresses of the nodes that a page connects to.
// Invariant: a link can select only the page's own origin and nodes that the serving node lists.

/** The node that served the page in `folder`, including a proxy's subpath. */
export function ownNode(folder: string): string {
  // A path that starts with two slashes would name a host if it were resolved as a URL.
  return location.origin + location.pathname.replace(new RegExp(`${folder}/?(index\\.html)?$`), '')
}

/** The nodes in the page's `nodes` parameter that it may use, as URLs. */
export function nodesFromUrl(): string[] {
  const named = new URLSearchParams(location.search).get('nodes')?.split(',') ?? []
  return named.map(node => `${location.protocol}//${node}/`).filter(isListed)
}

/** Compares raw strings, because URL parsers accept many ways to disguise a foreign host. */
export function isListed(url: string): boolean {
  // The node adds this element: see `with_nodes` in node/api/src/gateway/pages.rs.
  const listed = document.querySelector<HTMLMetaElement>('meta[name=everdesk-nodes]')?.content.split(' ') ?? []
  // A proxy can serve each node under its own path.
  const isOwnOrigin = url.startsWith(location.origin) && /^(\/[\w-]+)*\/$/.test(url.slice(location.origin.length))
  return isOwnOrigin || listed.some(node => node === '*' || url === `${location.protocol}//${node}/`)
}
