import { Alert } from '../../ui/alert.tsx'
import { AdminApiError } from '../api/admin-client.ts'
import { type ClusterKey, useWords } from '../words.ts'

const WHY: Record<number, ClusterKey> = { 401: 'bad.login', 403: 'bad.role', 404: 'bad.gone', 503: 'bad.later' }

/** What went wrong, what to do next, and what the node said of it. */
export function ErrorMessage({ problem }: { problem: unknown }) {
  const say = useWords()
  const refusal = problem instanceof AdminApiError ? problem : null
  const text = refusal ? (WHY[refusal.status] ?? 'bad.refused') : 'bad.nobody'
  return <Alert text={problem ? say(text) : null} detail={refusal?.detail} />
}
