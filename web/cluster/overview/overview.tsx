import { AddNode } from '../actions/add-node.tsx'
import { SectionHelp } from '../components/section-help.tsx'
import { useCluster } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { EncryptionCard } from './encryption-card.tsx'
import { FailoverList } from './failover-list.tsx'
import { NodeCard } from './node-card.tsx'
import './overview.css'
import { HealthBanner } from './health-banner.tsx'
import { ShardTable } from './shard-table.tsx'

/** Shows the cluster's health, its nodes and the leader of each shard. */
export function Overview() {
  const t = useWords()
  const { view } = useCluster()
  return (
    <>
      <header class="title">
        <h1>{t('cluster.nodes')}</h1>
        <SectionHelp />
        <span class="spacer" />
        <AddNode />
      </header>
      <HealthBanner />
      {view && (
        <>
          <ul class="nodes">
            {view.nodes.map((node, index) => (
              <NodeCard key={node.node} node={node} index={index} />
            ))}
          </ul>
          <ShardTable view={view} />
          <FailoverList />
          <EncryptionCard />
        </>
      )}
    </>
  )
}
