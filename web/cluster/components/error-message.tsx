import { Alert } from '../../ui/alert.tsx'
import { AdminApiError } from '../api/admin-client.ts'
import { type ClusterKey, useWords } from '../words.ts'

const TEXT_BY_STATUS: Record<number, ClusterKey> = {
  401: 'error.unauthorized',
  403: 'error.insufficient_role',
  404: 'error.not_found',
  503: 'error.unavailable',
}

/** Shows an error, the suggested next step and the node's detail message. */
export function ErrorMessage({ problem }: { problem: unknown }) {
  const t = useWords()
  const apiError = problem instanceof AdminApiError ? problem : null
  const text = apiError ? (TEXT_BY_STATUS[apiError.status] ?? 'error.rejected') : 'error.unreachable'
  return <Alert text={problem ? t(text) : null} detail={apiError?.detail} />
}
