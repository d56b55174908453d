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
  /** What the node answered. */
  onDone?: (answer: unknown) => void
  /** False while something above the buttons is still to fill in. */
  isReady?: boolean
  /** What can be chosen, above the buttons. */
  children?: ComponentChildren
}

/** Says what an act will do before it is done. What the cluster cannot bear, cannot be pressed. */
export function PlanDialog({ planner, onClose, onDone, isReady = true, children }: PlanProps) {
  const say = useWords()
  const { view } = useCluster()
  const { watch } = useClusterSession()
  const { act, problem, isBusy } = useAction()
  if (!view) return null
  const plan = planner(view, say)
  const go = async () => {
    if (plan.refusal || !isReady) return
    await act(async () => {
      const answer = await watch.operators.request(plan.path, plan.asked)
      await watch.poll()
      onClose()
      onDone?.(answer)
    })
  }
  return (
    <Modal label={plan.title} class="question" onClose={onClose}>
      <h2>{plan.title}</h2>
      <p>{plan.text}</p>
      {children}
      <div role="status">
        {plan.refusal && (
          <p class="alarm">
            <Icon path={warn} size={16} />
            <span>{plan.refusal}</span>
          </p>
        )}
      </div>
      <ErrorMessage problem={problem} />
      <p class="form-do">
        <button type="button" class="btn" data-first onClick={onClose}>
          {say('cancel')}
        </button>
        <button
          type="button"
          class={`btn ${plan.isDanger ? 'danger' : 'main'}`}
          aria-disabled={isBusy || !isReady || plan.refusal !== null}
          onClick={() => void go()}
        >
          {plan.go}
        </button>
      </p>
    </Modal>
  )
}
