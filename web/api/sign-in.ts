// The unauthenticated requests that complete a sign-in. All of them reject with `ApiError`.
import { requestAnyNode } from '../protocol/api.ts'
import { getPasskey } from './passkeys.ts'
import type { SiteResponse } from './schemas.ts'

export type SecondStepOptions = SiteResponse<'SecondStep'>
export type SignInOffer = SiteResponse<'SignInOffer'>
export type LoggedIn = SiteResponse<'LoggedIn'>
type Nodes = readonly string[]

export const jsonRequest = (body: object, method = 'POST', headers = {}): RequestInit => ({
  method,
  headers: { 'Content-Type': 'application/json', ...headers },
  body: JSON.stringify(body),
})

export const fetchOffer = async (nodes: Nodes, site: string): Promise<SignInOffer> =>
  (await requestAnyNode(nodes, `sites/${encodeURIComponent(site)}/sign-in`)).json()

export const fetchOptions = async (nodes: Nodes, ticket: string): Promise<SecondStepOptions> =>
  (await requestAnyNode(nodes, 'agents/login/options', jsonRequest({ ticket }))).json()

export const sendCode = (nodes: Nodes, ticket: string, code: string) =>
  requestOnce<SiteResponse<'CodeAccepted'>>(nodes, 'agents/login/code', jsonRequest({ ticket, code }))

/** Without `secondStep`, the passkey is the only sign-in step. Also rejects with the errors of `getPasskey`. */
export async function signInWithPasskey(nodes: Nodes, secondStep?: { ticket: string; ids: readonly string[] }) {
  const passkey = await provePasskey(nodes, secondStep?.ids)
  return requestOnce<LoggedIn>(nodes, 'agents/login/passkey', jsonRequest({ ticket: secondStep?.ticket, passkey }))
}

/** Asks the browser to sign a new challenge. Also rejects with the errors of `getPasskey`. */
export async function provePasskey(nodes: Nodes, ids?: readonly string[]) {
  const { challenge }: SiteResponse<'PasskeyChallenge'> = await (await requestChallenge(nodes)).json()
  return getPasskey(challenge, ids)
}

/** Sends a single-use credential to one node only. A retry on another node would fail with "already used". */
export async function requestOnce<Body>(nodes: Nodes, path: string, init: RequestInit): Promise<Body> {
  const reachable = nodes.length > 1 ? (await requestChallenge(nodes)).url : ''
  const node = nodes.find(base => reachable.startsWith(base))
  return (await requestAnyNode(node ? [node] : nodes.slice(0, 1), path, init)).json()
}

const requestChallenge = (nodes: Nodes) => requestAnyNode(nodes, 'agents/login/challenge', jsonRequest({}))
