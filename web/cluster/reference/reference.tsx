import type { Document } from '../../ui/api-reference/document.ts'
import { ApiReference } from '../../ui/api-reference/reference.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useResource } from '../components/use-resource.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

/** From the beginning of the routes, `/admin/v1/`. */
const PATH = '../../openapi.json'

/** The operators' API, to read and to try. */
export function Reference() {
  const say = useWords()
  const { operators } = useClusterSession().watch
  const base = operators.base.replace(/\/$/, '')
  return (
    <Section title={say('api.title')} about={say('api.operators')}>
      <AsyncContent from={useResource<Document>(PATH)}>
        {document => (
          <ApiReference
            document={document}
            base={base}
            source={`${base}/openapi.json`}
            send={(...asked) => operators.send(...asked)}
          />
        )}
      </AsyncContent>
    </Section>
  )
}
