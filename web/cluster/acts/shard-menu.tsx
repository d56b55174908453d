import { useState } from 'preact/hooks'
import { down } from '../../ui/action-icons.ts'
import { pass, star } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import type { ClusterView, ShardView } from '../api/types.ts'
import { SelectField } from '../parts/fields.tsx'
import { PlanDialog } from '../parts/plan-dialog.tsx'
import { useCluster, useMay } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { afterMenu } from './after-menu.ts'
import { lead, move, targets } from './plans.ts'

/** The name of a shard, and what can be done with it. */
export function ShardMenu({ shard }: { shard: ShardView }) {
  const say = useWords()
  const { view } = useCluster()
  const [shown, show] = useState<{ leader: string } | 'move' | null>(null)
  const name = shard.shard
  if (!useMay('operator') || !view) return <>{name}</>
  const close = () => show(null)
  const others = shard.replicas.filter(replica => replica.node !== shard.leader && replica.voter !== false)
  return (
    <>
      <MenuRoot
        label={say('shard.menu', { shard: name })}
        buttonClass="shard-name"
        button={
          <>
            {name}
            <Icon path={down} size={14} />
          </>
        }
      >
        {() => (
          <>
            {others.map(({ node }) => (
              <MenuItem key={node} icon={star} onPick={() => afterMenu(() => show({ leader: node }))}>
                {say('lead.to', { node })}
              </MenuItem>
            ))}
            <MenuItem icon={pass} onPick={() => afterMenu(() => show('move'))}>
              {say('move.one')}
            </MenuItem>
          </>
        )}
      </MenuRoot>
      {shown === 'move' && <MoveDialog shard={shard} view={view} onClose={close} />}
      {shown && shown !== 'move' && <PlanDialog planner={lead(name, shown.leader)} onClose={close} />}
    </>
  )
}

function MoveDialog({ shard, view, onClose }: { shard: ShardView; view: ClusterView; onClose: () => void }) {
  const say = useWords()
  const possible = targets(shard, view.nodes)
  const [from, setFrom] = useState(shard.replicas[0]?.replica ?? '')
  const [to, setTo] = useState(possible[0] ?? '')
  const replica = shard.replicas.find(each => each.replica === from) ?? shard.replicas[0]
  if (!replica) return null
  return (
    <PlanDialog planner={move(shard, replica, to)} onClose={onClose}>
      {possible.length > 0 && (
        <div class="two">
          <SelectField
            label={say('move.from')}
            value={from}
            options={shard.replicas.map(each => [each.replica, each.node])}
            onPick={setFrom}
          />
          <SelectField label={say('move.to')} value={to} options={possible.map(node => [node, node])} onPick={setTo} />
        </div>
      )}
    </PlanDialog>
  )
}
