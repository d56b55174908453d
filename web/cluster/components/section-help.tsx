import { useContext } from 'preact/hooks'
import { HelpLink } from '../../ui/help-link.tsx'
import { HelpContext } from '../help.ts'
import { useCluster, useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

/** Links to the open section's help on the node that responded last, because the page's own node may be down. */
export function SectionHelp() {
  const t = useWords()
  const target = useContext(HelpContext)
  const { client } = useClusterSession().poller
  // Each poll can change the node.
  useCluster()
  return target && <HelpLink target={target} label={t('manual.help')} base={client.base} />
}
