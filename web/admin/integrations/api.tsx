import type { Document } from '../../ui/api-reference/document.ts'
import { ApiReference } from '../../ui/api-reference/reference.tsx'
import type { Send } from '../../ui/api-reference/try.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'

const PATH = 'openapi.json'

/** The interactive reference of the site API. */
export function Api() {
  const { api } = useSite()
  const resource = useResource<Document>(PATH)
  const base = (api.nodes[0] ?? '').replace(/\/$/, '')
  // This bypasses the site's API client, which signs the user out when a request is unauthorized.
  const send: Send = (address, init) =>
    fetch(base + address, { ...init, headers: { ...init.headers, Authorization: `Bearer ${api.token}` } })
  return (
    <AsyncContent path={PATH} resource={resource}>
      {document => <ApiReference document={document} base={base} source={`${base}/v1/${PATH}`} send={send} />}
    </AsyncContent>
  )
}
