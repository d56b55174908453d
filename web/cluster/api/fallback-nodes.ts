// Finds the addresses where the page can reach the admin API when the node that served it is down.
import type { NodeView } from './types.ts'

/** Another node that serves the admin API. */
export interface FallbackNode {
  node: string
  /** Ends in a slash. Null when this browser cannot reach it without a tunnel. */
  url: string | null
  /** The page may send the password there automatically, because the connection is as private as the current one. */
  isPrivate: boolean
  /** The SSH command for a tunnel to this node, which replaces the tunnel to the node that served the page. */
  tunnel: string | null
}

const isLoopback = (host: string) => /^(localhost|127\..*|\[::1\])$/.test(host)
const isWildcard = (host: string) => host === '0.0.0.0' || host === '[::]'

function splitHostPort(address: string): { host: string; port: string } {
  const index = address.lastIndexOf(':')
  return { host: address.slice(0, index), port: address.slice(index + 1) }
}

/**
 * Returns the other nodes' admin addresses, with running nodes first. `home` is the node that served this page at
 * `ownUrl`.
 */
export function fallbackNodes(nodes: readonly NodeView[], home: string | null, ownUrl: URL): FallbackNode[] {
  const others = nodes.filter(node => node.state !== 'removed' && node.node !== home)
  return others.sort((a, b) => Number(b.up) - Number(a.up)).map(node => toFallbackNode(node, ownUrl))
}

function toFallbackNode({ node, admin, peer }: NodeView, ownUrl: URL): FallbackNode {
  const { host, port } = splitHostPort(admin)
  const machine = splitHostPort(peer).host
  // A listener on the loopback address of another machine has the same address as one on this machine.
  if (isLoopback(host) && !(isLoopback(machine) && isLoopback(ownUrl.hostname))) {
    return { node, url: null, isPrivate: false, tunnel: `ssh -L ${ownUrl.port || port}:${admin} ${machine}` }
  }
  const reachableHost = isWildcard(host) ? machine : host
  // These listeners use plain HTTP. An operator who connected over HTTPS or a tunnel would send the password over the
  // network unencrypted.
  const isPrivate = ownUrl.protocol === 'http:' && (isLoopback(reachableHost) || !isLoopback(ownUrl.hostname))
  return { node, url: `http://${reachableHost}:${port}/`, isPrivate, tunnel: null }
}
