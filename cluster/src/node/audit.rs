//! Writes audit entries to the hash-chained audit log ("chain") of a site or of the operators. While a chain's shard is
//! unavailable, its entries wait in the meta group.
//! Invariant: a queued entry is removed only after its chain has it, and no entry is added twice.

use super::ClusterNode;
use crate::meta::QueuedAuditRow;
use futures_util::future::join_all;
use proto::ids::{META_SHARD, SiteId};
use proto::log::command::{Command, MetaCommand, Target};
use proto::model::audit::{AuditAction, AuditEntry, AuditPage, AuditPhase};
use proto::peer::{MetaReply, ShardCall, ShardReply};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A placeholder for the seq of an entry that is still queued. Chains start at 1.
const QUEUED: u64 = 0;
const META_TIMEOUT: Duration = Duration::from_secs(3);
const RELAY_INTERVAL: Duration = Duration::from_millis(500);
/// A batch may be retried, so its size must be well below the number of entries that a chain deduplicates.
const RELAY_BATCH: usize = chat::limits::AUDIT_DEDUP_MAX / 4;
/// How much earlier than its queued copy an entry may have reached its chain, including clock skew.
const RETRY_WINDOW_MS: u64 = 60_000;
const PAGE_ENTRIES: u32 = 256;
const RELAY_WAIT_MAX: Duration = Duration::from_secs(5);

/// Why an entry was not written. After `Unavailable`, it may still have been written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditWriteError {
    Refused,
    Unavailable,
}

impl ClusterNode {
    /// Whether audit entries can be written even if the shard of their chain is unavailable.
    pub fn can_queue_audit(&self) -> bool {
        self.nodes_missing_for_quorum(META_SHARD).is_empty()
    }

    /// Writes an entry to the disks of a quorum. Returns the value for `begun` in the entry with the action's result.
    /// # Errors
    /// Neither the chain's shard nor the meta group can store the entry now, or the shard refuses it.
    pub async fn write_audit(&self, chain: SiteId, act: AuditAction) -> Result<u64, AuditWriteError> {
        let act = Box::new(act);
        let queue = || self.meta_propose(MetaCommand::QueueAudit { chain, act: act.clone() }, META_TIMEOUT);
        let is_first_entry_queued = matches!(act.phase, AuditPhase::Done { begun: QUEUED, .. });
        // Time never moves backward in a chain, so an entry that overtook queued ones would overwrite their times.
        let should_queue = self.can_queue_audit() && (self.is_desk_down(chain) || self.has_queued_audit(chain));
        if is_first_entry_queued || should_queue {
            return if queue().await == MetaReply::Done { Ok(QUEUED) } else { Err(AuditWriteError::Unavailable) };
        }
        match self.append_audit(chain, Command::Audit { site: chain, act: act.clone() }).await {
            ShardReply::Audited { seq } => Ok(seq),
            ShardReply::Refused(_) => Err(AuditWriteError::Refused),
            _ if self.can_queue_audit() && queue().await == MetaReply::Done => Ok(QUEUED),
            _ => Err(AuditWriteError::Unavailable),
        }
    }

    /// Waits briefly until a chain has all entries that are queued for it now. Returns false if some are still missing.
    pub async fn wait_for_queued_audit(&self, chain: SiteId) -> bool {
        let newest_ms = self.with_meta(|state| state.queued_audit(chain).map(|row| row.at_ms).max()).flatten();
        let is_waiting =
            || self.with_meta(|state| state.queued_audit(chain).any(|row| Some(row.at_ms) <= newest_ms)) == Some(true);
        let until = Instant::now() + RELAY_WAIT_MAX;
        while is_waiting() && Instant::now() < until {
            tokio::time::sleep(RELAY_INTERVAL / 10).await;
        }
        !is_waiting()
    }

    fn has_queued_audit(&self, chain: SiteId) -> bool {
        self.with_meta(|state| state.queued_audit(chain).next().is_some()) == Some(true)
    }

    /// On the meta leader, moves queued entries to the chains whose shards are available again.
    pub(super) async fn relay_audit_loop(self: Arc<Self>) {
        loop {
            let mut chains: Vec<SiteId> =
                self.with_meta(|state| state.queued_audit_chains().collect()).unwrap_or_default();
            metrics::gauge!("chat_audit_queued_entries").set(chains.len() as f64);
            chains.dedup();
            let leads_meta = self.meta_group().is_some_and(|group| group.leadership().serving);
            let mut has_relayed = false;
            for chain in chains.into_iter().filter(|_| leads_meta) {
                has_relayed |= self.is_available(self.router.shard_of(Target::Desk(chain))) && self.relay(chain).await;
            }
            if !has_relayed {
                tokio::time::sleep(RELAY_INTERVAL).await;
            }
        }
    }

    /// Moves a batch of a chain's oldest entries. Returns whether they have left the queue.
    async fn relay(&self, chain: SiteId) -> bool {
        let batch = self.with_meta(|state| state.queued_audit(chain).take(RELAY_BATCH).cloned().collect::<Vec<_>>());
        let batch = batch.unwrap_or_default();
        // An entry is also queued when its write timed out, or when it was written during a backup.
        let since_ms = batch.iter().map(|row| row.at_ms.saturating_sub(RETRY_WINDOW_MS)).min().unwrap_or(u64::MAX);
        let Some(written) = self.audit_keys_since(chain, since_ms).await else { return false };
        let missing = batch.iter().filter(|row| !written.contains(&key_of(&row.act)));
        let appends = missing.cloned().map(|QueuedAuditRow { at_ms, act }| {
            self.append_audit(chain, Command::QueuedAudit { site: chain, act: Box::new(act), at_ms })
        });
        let dequeue = |QueuedAuditRow { act, .. }: &QueuedAuditRow| {
            self.meta_propose(MetaCommand::DequeueAudit { chain, act: act.act, phase: act.phase }, META_TIMEOUT)
        };
        join_all(appends).await.iter().all(|reply| matches!(reply, ShardReply::Audited { .. }))
            && join_all(batch.iter().map(dequeue)).await.iter().all(|reply| *reply == MetaReply::Done)
    }

    /// Returns the keys of a chain's entries from `since_ms` on. Some earlier keys may be included.
    async fn audit_keys_since(&self, chain: SiteId, since_ms: u64) -> Option<HashSet<(u128, bool)>> {
        let (mut keys, mut after) = (HashSet::new(), self.audit_head(chain).await?);
        while after > 0 {
            let until = after;
            after = after.saturating_sub(PAGE_ENTRIES.into());
            let entries = self.audit_entries(chain, after, until).await?;
            keys.extend(entries.iter().map(|entry| key_of(&entry.act)));
            if entries.first().is_none_or(|oldest| oldest.ts_ms < since_ms) {
                break;
            }
        }
        Some(keys)
    }

    /// The seq of a chain's newest entry. Returns `None` if the chain's shard is unavailable.
    pub async fn audit_head(&self, chain: SiteId) -> Option<u64> {
        Some(self.audit_page(chain, 0, 0).await?.head.seq)
    }

    /// The retained entries of a chain with a seq above `after` and at most `until`. Returns `None` if the chain's
    /// shard is unavailable.
    pub async fn audit_entries(&self, chain: SiteId, mut after: u64, until: u64) -> Option<Vec<AuditEntry>> {
        let mut entries = Vec::new();
        while after < until {
            let lines = self.audit_page(chain, after, PAGE_ENTRIES).await?.lines;
            after = lines.last().map_or(until, |last| last.entry.seq);
            entries.extend(lines.into_iter().map(|line| line.entry).filter(|entry| entry.seq <= until));
        }
        Some(entries)
    }

    async fn audit_page(&self, site: SiteId, after: u64, limit: u32) -> Option<AuditPage> {
        let shard = self.router.shard_of(Target::Desk(site));
        match self.router.call(shard, ShardCall::Audit { site, after, limit }).await {
            ShardReply::Audit(page) => Some(page),
            _ => None,
        }
    }

    /// Sends the command at once, so that commands keep the order of the calls.
    fn append_audit(&self, chain: SiteId, command: Command) -> impl Future<Output = ShardReply> + use<> {
        self.router.call(self.router.shard_of(Target::Desk(chain)), ShardCall::Propose(command))
    }
}

/// Identifies an entry. An action's start and result share one ID, so the key also includes the phase.
fn key_of(act: &AuditAction) -> (u128, bool) {
    (act.act, matches!(act.phase, AuditPhase::Done { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::meta::audit_queue::tests::entry;
    use crate::node::test_cluster::TestCluster;
    use crate::node::test_node::until;
    use proto::model::audit::OPERATORS;

    #[tokio::test(flavor = "multi_thread")]
    async fn queued_entry_is_skipped_if_already_in_its_chain() {
        let cluster = TestCluster::start(1).await;
        let (node, count) = (cluster.node(1), chat::limits::AUDIT_DEDUP_MAX as u128 * 3);
        for act in 1..=count {
            node.write_audit(OPERATORS, entry(act, AuditPhase::Begun)).await.unwrap();
        }
        for act in [1, count + 1] {
            let queue = MetaCommand::QueueAudit { chain: OPERATORS, act: Box::new(entry(act, AuditPhase::Begun)) };
            assert_eq!(node.meta_propose(queue, META_TIMEOUT * 10).await, MetaReply::Done);
        }
        until("the queue is empty", || (!node.has_queued_audit(OPERATORS)).then_some(())).await;
        let entries = node.audit_entries(OPERATORS, 0, u64::MAX).await.unwrap();
        assert!(entries.iter().map(|entry| entry.act.act).eq(1..=count + 1));
    }
}
