import { useState } from 'preact/hooks'
import { more } from '../../ui/action-icons.ts'
import { pass, plus } from '../../ui/console-icons.ts'
import { close } from '../../ui/icons.ts'
import { MenuButton, MenuItem } from '../../ui/menu.tsx'
import type { NodeView } from '../api/types.ts'
import { PlanDialog } from '../parts/plan-dialog.tsx'
import { useMay } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { afterMenu } from './after-menu.ts'
import { drain, type Planner, remove, serve } from './plans.ts'

/** What can be done with a node. */
export function NodeMenu({ node, pages }: { node: NodeView; pages: number | null }) {
  const say = useWords()
  const [planner, plan] = useState<{ planner: Planner } | null>(null)
  if (!useMay('operator')) return null
  const name = node.node
  return (
    <>
      <MenuButton icon={more} label={say('node.menu', { node: name })} buttonClass="ib small">
        {() => (
          <>
            {node.state !== 'active' && (
              <MenuItem icon={plus} onPick={() => afterMenu(() => plan({ planner: serve(name) }))}>
                {say('serve.go')}
              </MenuItem>
            )}
            {node.state === 'active' && node.up && (
              <MenuItem icon={pass} onPick={() => afterMenu(() => plan({ planner: drain(name, pages) }))}>
                {say('drain.go', { node: name })}
              </MenuItem>
            )}
            {node.state !== 'leaving' && (
              <MenuItem icon={close} onPick={() => afterMenu(() => plan({ planner: remove(name) }))}>
                {say('remove.go', { node: name })}
              </MenuItem>
            )}
          </>
        )}
      </MenuButton>
      {planner && <PlanDialog planner={planner.planner} onClose={() => plan(null)} />}
    </>
  )
}
