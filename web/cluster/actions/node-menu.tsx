import { useState } from 'preact/hooks'
import { more } from '../../ui/action-icons.ts'
import { pass, plus } from '../../ui/console-icons.ts'
import { close } from '../../ui/icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import type { NodeView } from '../api/types.ts'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { afterMenuCloses } from './after-menu.ts'
import { drainNode, type Planner, removeNode, returnToService } from './plans.ts'

/** The menu of actions for a node. */
export function NodeMenu({ node, connections }: { node: NodeView; connections: number | null }) {
  const t = useWords()
  const [dialog, setDialog] = useState<{ planner: Planner } | null>(null)
  if (!useHasRole('operator')) return null
  const name = node.node
  return (
    <>
      <MenuButton icon={more} label={t('node.menu', { node: name })} buttonClass="icon-button small">
        {() => (
          <>
            {node.state !== 'active' && (
              <MenuItem icon={plus} onPick={() => afterMenuCloses(() => setDialog({ planner: returnToService(name) }))}>
                {t('undrain.submit')}
              </MenuItem>
            )}
            {node.state === 'active' && node.up && (
              <MenuItem
                icon={pass}
                onPick={() => afterMenuCloses(() => setDialog({ planner: drainNode(name, connections) }))}
              >
                {t('drain.submit', { node: name })}
              </MenuItem>
            )}
            {node.state !== 'leaving' && (
              <MenuItem icon={close} onPick={() => afterMenuCloses(() => setDialog({ planner: removeNode(name) }))}>
                {t('remove_node.submit', { node: name })}
              </MenuItem>
            )}
          </>
        )}
      </MenuButton>
      {dialog && <PlanDialog planner={dialog.planner} onClose={() => setDialog(null)} />}
    </>
  )
}
