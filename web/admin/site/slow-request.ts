import { refuseDotName } from '../../api/dot-name.ts'
import { ApiError } from '../../protocol/api.ts'
import type { Site } from './site.ts'

const TIMEOUT_MS = 10 * 60_000

/**
 * Sends a request that can take longer than the usual 10 seconds: an upload, an export, an email or a call to an LLM.
 * It is sent once, to the node that served the page. Rejects with `ApiError`.
 */
export async function slowFetch(site: Site, method: string, path: string, body?: Blob | object): Promise<Response> {
  refuseDotName(path)
  const isFile = body instanceof Blob
  const response = await fetch(`${site.api.nodes[0]}v1/${path}`, {
    method,
    cache: 'no-store',
    signal: AbortSignal.timeout(TIMEOUT_MS),
    headers: {
      Authorization: `Bearer ${site.api.token}`,
      ...(body && { 'Content-Type': isFile ? fileType(body) : 'application/json' }),
    },
    ...(body && { body: isFile ? body : JSON.stringify(body) }),
  }).catch(() => null)
  if (response?.status === 401) site.onLogout(true)
  if (!response?.ok) throw new ApiError(response?.status ?? 0, response ?? undefined)
  return response
}

/** Browsers only guess a file's type from its name, so the node is left to detect it, except for WebAssembly. */
const fileType = ({ type }: Blob) => (type === 'application/wasm' ? type : 'application/octet-stream')

/** The same as `slowFetch`, for a response in JSON. */
export async function slowRequest<Result>(...request: Parameters<typeof slowFetch>): Promise<Result> {
  const response = await slowFetch(...request)
  // A proxy may respond with its own HTML page.
  return response.json().catch(() => Promise.reject(new ApiError(0)))
}
