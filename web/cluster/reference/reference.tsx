import type { Document } from '../../ui/api-reference/document.ts'
import { ApiReference } from '../../ui/api-reference/reference.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useResource } from '../components/use-resource.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

/** The path is relative to `/admin/v1/`. */
const PATH = '../../openapi.json'

/** The interactive reference of the admin API. */
export function Reference() {
  const t = useWords()
  const { client } = useClusterSession().poller
  const base = client.base.replace(/\/$/, '')
  return (
    <Section title={t('api.title')} description={t('api.description')}>
      <AsyncContent resource={useResource<Document>(PATH)}>
        {document => (
          <ApiReference
            document={document}
            base={base}
            source={`${base}/openapi.json`}
            send={(...args) => client.send(...args)}
          />
        )}
      </AsyncContent>
    </Section>
  )
}
