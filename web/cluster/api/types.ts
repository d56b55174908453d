// The responses of the admin API that several sections read. See docs/ADMIN.md.
import type { AdminResponse, AdminSchema, Override } from '../../api/schemas.ts'

export type Role = AdminSchema<'RoleName'>
export type NodeView = AdminResponse<'NodeView'>
export type ReplicaView = AdminResponse<'ReplicaView', 'replica' | 'node' | 'voter' | 'lag' | 'caught_up'> &
  Pick<AdminSchema<'ReplicaView'>, 'applied' | 'state_bytes' | 'log_bytes' | 'copy'>
export type ShardView = Override<
  AdminResponse<'ShardView', 'shard' | 'leader' | 'epoch' | 'replicas'>,
  { replicas: ReplicaView[] }
>

/** The cause of a warning. Later versions may send other causes. */
export type WarningCause = AdminSchema<'Warning'> & AdminResponse<'WarningView', 'text' | 'node'>

export type ClusterView = Override<
  Omit<AdminResponse<'ClusterView'>, 'cluster' | 'ready'>,
  { health: Health; shards: ShardView[]; https: NodeHttps[] }
>

/** The certificate that a node serves to HTTPS clients. */
export type NodeHttps = AdminSchema<'NodeHttps'>

type Health = Override<AdminResponse<'Verdict', 'warnings' | 'causes'>, { causes: WarningCause[] }> &
  Partial<Pick<AdminSchema<'Verdict'>, 'shards_without_majority' | 'backups_failing' | 'upgrade_unfinished'>>

/** The record of a node becoming the leader of a shard. */
export type LeaderChange = AdminResponse<'LeaderChange'>

/** A node's metrics for a five-second interval. */
export type MetricsSample = AdminResponse<'NodeFigure'>
