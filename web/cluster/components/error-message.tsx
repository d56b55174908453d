import { Alert } from '../../ui/alert.tsx'
import { AdminApiError } from '../api/admin-client.ts'
import { type ClusterKey, useWords } from '../words.ts'

const TEXT_BY_STATUS: Record<number, ClusterKey> = {
  401: 'bad.login',
  403: 'bad.role',
  404: 'bad.gone',
  503: 'bad.later',
}

/** Shows an error, the suggested next step and the node's detail message. */
export function ErrorMessage({ problem }: { problem: unknown }) {
  const t = useWords()
  const refusal = problem instanceof AdminApiError ? problem : null
  const text = refusal ? (TEXT_BY_STATUS[refusal.status] ?? 'bad.refused') : 'bad.nobody'
  return <Alert text={problem ? t(text) : null} detail={refusal?.detail} />
}
