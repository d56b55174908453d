// Through which addresses a page reaches the operators' API when the node that served it is gone.
import type { NodeView } from './types.ts'

/** Another way to the cluster. */
export interface FallbackNode {
  node: string
  /** Ends in a slash. Null when this browser cannot reach it without a tunnel. */
  url: string | null
  /** The page may send the password there by itself: the way is as private as that to its own node. */
  isPrivate: boolean
  /** The command that opens a tunnel to it, in the place of the one to the page's own node. */
  tunnel: string | null
}

const isLoopback = (host: string) => /^(localhost|127\..*|\[::1\])$/.test(host)
const isWildcard = (host: string) => host === '0.0.0.0' || host === '[::]'

function splitHostPort(address: string): { host: string; port: string } {
  const at = address.lastIndexOf(':')
  return { host: address.slice(0, at), port: address.slice(at + 1) }
}

/** The other nodes' addresses for operators, those that are up first. `home`: the node that served this page, at `own`. */
export function fallbackNodes(nodes: readonly NodeView[], home: string | null, own: URL): FallbackNode[] {
  const others = nodes.filter(node => node.state !== 'removed' && node.node !== home)
  return others.sort((a, b) => Number(b.up) - Number(a.up)).map(node => toFallbackNode(node, own))
}

function toFallbackNode({ node, admin, peer }: NodeView, own: URL): FallbackNode {
  const { host, port } = splitHostPort(admin)
  const machine = splitHostPort(peer).host
  // A listener on the loopback address of another machine has the same address as one on this machine.
  if (isLoopback(host) && !(isLoopback(machine) && isLoopback(own.hostname))) {
    return { node, url: null, isPrivate: false, tunnel: `ssh -L ${own.port || port}:${admin} ${machine}` }
  }
  const reached = isWildcard(host) ? machine : host
  // These listeners speak plain HTTP. Who came over HTTPS or a tunnel would send the password openly through a network.
  const isPrivate = own.protocol === 'http:' && (isLoopback(reached) || !isLoopback(own.hostname))
  return { node, url: `http://${reached}:${port}/`, isPrivate, tunnel: null }
}
