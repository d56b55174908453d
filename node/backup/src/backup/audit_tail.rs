//! Adds the audit entries that are written during a backup to its meta group, as queued entries. Groups are read at
//! different times, so a backup would otherwise contain changes without their entries.

use cluster::meta::prepend_queued_audit;
use cluster::node::{BackupSnapshotError, ClusterNode};
use futures_util::{StreamExt, TryStreamExt};
use proto::ids::{ShardId, SiteId};
use proto::log::command::Target;
use proto::model::audit::OPERATORS;
use std::collections::BTreeMap;

/// The maximum number of chains that are read at once.
const READS_MAX: usize = 64;
/// Each attempt waits for the shard to have a leader.
const ATTEMPTS_MAX: usize = 3;

/// The newest seq of each chain just before its shard was read.
#[derive(Default)]
pub(super) struct AuditTail(BTreeMap<SiteId, u64>);

impl AuditTail {
    /// Marks the current head of each audit chain in the shard. Call this before the shard is read.
    pub(super) async fn mark(&mut self, node: &ClusterNode, shard: ShardId) -> Result<(), BackupSnapshotError> {
        self.0.extend(heads(node, |chain| Target::Desk(*chain).shard(node.shards) == shard).await?);
        Ok(())
    }

    /// Adds all entries since the marks to the rows of the meta group, which must be the last group that was read.
    pub(super) async fn add_to(
        &self,
        node: &ClusterNode,
        rows: &mut BTreeMap<Vec<u8>, Vec<u8>>,
    ) -> Result<(), BackupSnapshotError> {
        for (chain, head) in heads(node, |_| true).await? {
            let entries = node.audit_entries(chain, self.0.get(&chain).copied().unwrap_or(0), head).await;
            prepend_queued_audit(rows, chain, entries.ok_or_else(|| unavailable(node, chain))?);
        }
        Ok(())
    }
}

async fn heads(
    node: &ClusterNode,
    is_wanted: impl Fn(&SiteId) -> bool,
) -> Result<BTreeMap<SiteId, u64>, BackupSnapshotError> {
    let sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
    let reads: Vec<_> = sites.into_iter().chain([OPERATORS]).filter(is_wanted).map(|chain| head(node, chain)).collect();
    futures_util::stream::iter(reads).buffer_unordered(READS_MAX).try_collect().await
}

async fn head(node: &ClusterNode, chain: SiteId) -> Result<(SiteId, u64), BackupSnapshotError> {
    for _ in 0..ATTEMPTS_MAX {
        if let Some(seq) = node.audit_head(chain).await {
            return Ok((chain, seq));
        }
    }
    Err(unavailable(node, chain))
}

fn unavailable(node: &ClusterNode, chain: SiteId) -> BackupSnapshotError {
    BackupSnapshotError { shard: Target::Desk(chain).shard(node.shards), reason: "it has no leader".into() }
}
