import type { ComponentChildren } from 'preact'
import { warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Modal } from '../../ui/modal.tsx'
import type { Planner } from '../actions/plans.ts'
import { useCluster, useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { ErrorMessage } from './error-message.tsx'
import { useAction } from './use-resource.ts'

interface PlanProps {
  planner: Planner
  onClose: () => void
  /** Called with the node's response. */
  onDone?: (response: unknown) => void
  /** False while a required field is not filled in. */
  isReady?: boolean
  /** Form fields, shown above the buttons. */
  children?: ComponentChildren
}

/** Explains an action and asks for confirmation. The button is disabled if the action is unsafe for the cluster. */
export function PlanDialog({ planner, onClose, onDone, isReady = true, children }: PlanProps) {
  const t = useWords()
  const { view } = useCluster()
  const { poller } = useClusterSession()
  const { act, problem, isBusy } = useAction()
  if (!view) return null
  const plan = planner(view, t)
  const submit = async () => {
    if (plan.refusal || !isReady) return
    await act(async () => {
      const response = await poller.client.request(plan.path, plan.request)
      await poller.poll()
      onClose()
      onDone?.(response)
    })
  }
  return (
    <Modal label={plan.title} class="confirm-dialog" onClose={onClose}>
      <h2>{plan.title}</h2>
      <p>{plan.text}</p>
      {children}
      <div role="status">
        {plan.refusal && (
          <p class="alert">
            <Icon path={warn} size={16} />
            <span>{plan.refusal}</span>
          </p>
        )}
      </div>
      <ErrorMessage problem={problem} />
      <p class="form-actions">
        <button type="button" class="btn" data-first onClick={onClose}>
          {t('cancel')}
        </button>
        <button
          type="button"
          class={`btn ${plan.isDanger ? 'danger' : 'primary'}`}
          aria-disabled={isBusy || !isReady || plan.refusal !== null}
          onClick={() => void submit()}
        >
          {plan.confirmLabel}
        </button>
      </p>
    </Modal>
  )
}
