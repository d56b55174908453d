import type { Document } from '../../ui/api-reference/document.ts'
import { ApiReference } from '../../ui/api-reference/reference.tsx'
import type { Send } from '../../ui/api-reference/try.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const PATH = 'openapi.json'

/** The API of the site, to read and to try. */
export function Api() {
  const say = useWords()
  const { api } = useSite()
  const known = useResource<Document>(PATH)
  const base = (api.nodes[0] ?? '').replace(/\/$/, '')
  // Not by way of the site's own requests: those log out whoever is refused.
  const send: Send = (address, init) =>
    fetch(base + address, { ...init, headers: { ...init.headers, Authorization: `Bearer ${api.token}` } })
  return (
    <>
      <SectionTitle of={say('api.title')} />
      <AsyncContent path={PATH} known={known}>
        {document => <ApiReference document={document} base={base} source={`${base}/v1/${PATH}`} send={send} />}
      </AsyncContent>
    </>
  )
}
