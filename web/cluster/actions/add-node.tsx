import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Modal } from '../../ui/modal.tsx'
import { ErrorMessage } from '../components/error-message.tsx'
import { useCluster, useClusterSession, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'

/** Creates the command that joins a new machine to the cluster. */
export function AddNode() {
  const t = useWords()
  const { view } = useCluster()
  const { poller } = useClusterSession()
  const [token, setToken] = useState<string | null>(null)
  const [problem, setProblem] = useState<unknown>(null)
  if (!useHasRole('admin') || !view) return null
  const create = () => {
    setProblem(null)
    poller.client
      .request<AdminResponse<'JoinToken'>>('join-tokens', { method: 'POST' })
      .then(created => setToken(created.token), setProblem)
  }
  const peer = view.nodes.find(node => node.up && node.state === 'active')?.peer ?? ''
  const close = () => setToken(null)
  return (
    <>
      <button type="button" class="btn" onClick={create}>
        <Icon path={plus} size={16} />
        {t('add_node.submit')}
      </button>
      <ErrorMessage problem={problem} />
      {token && (
        <Modal label={t('add_node.submit')} class="confirm-dialog wide" onClose={close}>
          <h2>{t('add_node.submit')}</h2>
          <p>{t('add_node.description')}</p>
          <code class="command">
            everdesk start --listen HOST:8080 --peer-listen HOST:7080 --join {peer} --token {token}
          </code>
          <p class="hint">{t('add_node.token_hint')}</p>
          <p class="form-actions">
            <button type="button" class="btn primary" data-first onClick={close}>
              {t('close')}
            </button>
          </p>
        </Modal>
      )}
    </>
  )
}
