import { useState } from 'preact/hooks'
import { down } from '../../ui/action-icons.ts'
import { pass, star } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import type { ClusterView, ShardView } from '../api/types.ts'
import { SelectField } from '../components/fields.tsx'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { useCluster, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { afterMenuCloses } from './after-menu.ts'
import { moveReplica, moveTargets, transferLeader } from './plans.ts'

/** The name of a shard, with its menu of actions. */
export function ShardMenu({ shard }: { shard: ShardView }) {
  const t = useWords()
  const { view } = useCluster()
  const [dialog, setDialog] = useState<{ leader: string } | 'move' | null>(null)
  const name = shard.shard
  if (!useHasRole('operator') || !view) return <>{name}</>
  const close = () => setDialog(null)
  const others = shard.replicas.filter(replica => replica.node !== shard.leader && replica.voter !== false)
  return (
    <>
      <MenuRoot
        label={t('shard.menu', { shard: name })}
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
              <MenuItem key={node} icon={star} onPick={() => afterMenuCloses(() => setDialog({ leader: node }))}>
                {t('transfer_leader.menu_item', { node })}
              </MenuItem>
            ))}
            <MenuItem icon={pass} onPick={() => afterMenuCloses(() => setDialog('move'))}>
              {t('move_replica.title')}
            </MenuItem>
          </>
        )}
      </MenuRoot>
      {dialog === 'move' && <MoveDialog shard={shard} view={view} onClose={close} />}
      {dialog && dialog !== 'move' && <PlanDialog planner={transferLeader(name, dialog.leader)} onClose={close} />}
    </>
  )
}

function MoveDialog({ shard, view, onClose }: { shard: ShardView; view: ClusterView; onClose: () => void }) {
  const t = useWords()
  const targets = moveTargets(shard, view.nodes)
  const [from, setFrom] = useState(shard.replicas[0]?.replica ?? '')
  const [to, setTo] = useState(targets[0] ?? '')
  const replica = shard.replicas.find(each => each.replica === from) ?? shard.replicas[0]
  if (!replica) return null
  return (
    <PlanDialog planner={moveReplica(shard, replica, to)} onClose={onClose}>
      {targets.length > 0 && (
        <div class="two-columns">
          <SelectField
            label={t('move_replica.from')}
            value={from}
            options={shard.replicas.map(each => [each.replica, each.node])}
            onPick={setFrom}
          />
          <SelectField
            label={t('move_replica.to')}
            value={to}
            options={targets.map(node => [node, node])}
            onPick={setTo}
          />
        </div>
      )}
    </PlanDialog>
  )
}
