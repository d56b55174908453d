//! Writes audit entries to their chains. While a chain's shard is unavailable, its entries wait in the meta group.
//! Invariant: a queued entry is removed only after its chain has it, and the chain ignores a repeated entry.

use super::ClusterNode;
use crate::meta::QueuedAuditRow;
use futures_util::future::join_all;
use proto::ids::{META_SHARD, SiteId};
use proto::log::command::{Command, MetaCommand, Target};
use proto::model::audit::{AUDIT_QUEUE_SINCE, AuditAction, AuditPhase};
use proto::peer::{MetaReply, ShardCall, ShardReply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A placeholder for the seq of an entry that is still queued. Chains start at 1.
const QUEUED: u64 = 0;
const META_TIMEOUT: Duration = Duration::from_secs(3);
const RELAY_INTERVAL: Duration = Duration::from_millis(500);
/// A batch may be repeated, so it must be well below the number of entries that a chain deduplicates.
const RELAY_BATCH: usize = chat::limits::AUDIT_DEDUP_MAX / 4;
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
        self.version() >= AUDIT_QUEUE_SINCE && self.nodes_missing_for_quorum(META_SHARD).is_empty()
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
        let appends = batch.iter().cloned().map(|QueuedAuditRow { at_ms, act }| {
            self.append_audit(chain, Command::QueuedAudit { site: chain, act: Box::new(act), at_ms })
        });
        let dequeue = |QueuedAuditRow { act, .. }: &QueuedAuditRow| {
            self.meta_propose(MetaCommand::DequeueAudit { chain, act: act.act, phase: act.phase }, META_TIMEOUT)
        };
        join_all(appends).await.iter().all(|reply| matches!(reply, ShardReply::Audited { .. }))
            && join_all(batch.iter().map(dequeue)).await.iter().all(|reply| *reply == MetaReply::Done)
    }

    /// Sends the command at once, so that commands keep the order of the calls.
    fn append_audit(&self, chain: SiteId, command: Command) -> impl Future<Output = ShardReply> + use<> {
        self.router.call(self.router.shard_of(Target::Desk(chain)), ShardCall::Propose(command))
    }
}
