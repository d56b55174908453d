import type { Agent } from '../../protocol/state.ts'
import { Avatar } from '../../ui/avatar.tsx'

/** Three dots where the answer will be. It is told in words once, beside the log. */
export function Typing({ agent }: { agent: Agent }) {
  return (
    <li class="said they is-last is-typing" aria-hidden="true">
      <div class="said-row">
        <Avatar size={28} id={agent.agent} name={agent.name} picture={agent.picture} />
        <span class="dots">
          <i />
          <i />
          <i />
        </span>
      </div>
    </li>
  )
}
