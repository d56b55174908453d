//! Writes audit entries to their chains. While a chain's shard is unavailable, its entries wait in the meta group.
//! Invariant: a queued entry is removed only after its chain has it, and the chain ignores a repeated entry.

use super::ClusterNode;
use crate::meta::QueuedAuditRow;
use proto::ids::{META_SHARD, SiteId};
use proto::log::command::{Command, MetaCommand, Target};
use proto::model::audit::{AUDIT_QUEUE_SINCE, AuditAction, AuditPhase, OPERATORS};
use proto::peer::{MetaReply, ShardCall, ShardReply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A placeholder for the seq of an entry that is still queued. Chains start at 1.
const QUEUED: u64 = 0;
const META_TIMEOUT: Duration = Duration::from_secs(3);
const RELAY_INTERVAL: Duration = Duration::from_millis(500);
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
        let must_wait = matches!(act.phase, AuditPhase::Done { begun: QUEUED, .. })
            || self.can_queue_audit() && self.is_desk_down(chain);
        if !must_wait {
            self.wait_for_relay(chain).await;
            let written = self.append_audit(chain, Command::Audit { site: chain, act: act.clone() }).await;
            if written != Err(AuditWriteError::Unavailable) || !self.can_queue_audit() {
                return written;
            }
        }
        match self.meta_propose(MetaCommand::QueueAudit { chain, act }, META_TIMEOUT).await {
            MetaReply::Done => Ok(QUEUED),
            reply => {
                tracing::warn!(%chain, ?reply, "cannot queue an entry of the audit log");
                Err(AuditWriteError::Unavailable)
            }
        }
    }

    /// Waits for the chain's queued entries to be written first, so that they keep their original timestamps.
    async fn wait_for_relay(&self, chain: SiteId) {
        let until = Instant::now() + RELAY_WAIT_MAX;
        let first_queued = || self.with_meta(|state| Some(state.next_queued_audit(chain)?.0)).flatten();
        while first_queued() == Some(chain) && Instant::now() < until {
            tokio::time::sleep(RELAY_INTERVAL / 10).await;
        }
    }

    /// On the meta leader, moves queued entries to the chains whose shards are available again.
    pub(super) async fn relay_audit_loop(self: Arc<Self>) {
        loop {
            tokio::time::sleep(RELAY_INTERVAL).await;
            let mut from = OPERATORS;
            while let Some((chain, row)) = self.next_to_relay(from) {
                let is_available = self.is_available(self.router.shard_of(Target::Desk(chain)));
                if !is_available || !self.relay_audit(chain, row).await {
                    from = SiteId(chain.0 + 1);
                }
            }
        }
    }

    fn next_to_relay(&self, from: SiteId) -> Option<(SiteId, QueuedAuditRow)> {
        self.meta_group().filter(|group| group.leadership().serving)?;
        self.with_meta(|state| state.next_queued_audit(from).map(|(chain, row)| (chain, row.clone()))).flatten()
    }

    /// Returns whether the entry has left the queue.
    async fn relay_audit(&self, chain: SiteId, QueuedAuditRow { at_ms, act }: QueuedAuditRow) -> bool {
        let dequeue = MetaCommand::DequeueAudit { chain, act: act.act, phase: act.phase };
        let append = Command::QueuedAudit { site: chain, act: Box::new(act), at_ms };
        self.append_audit(chain, append).await.is_ok()
            && self.meta_propose(dequeue, META_TIMEOUT).await == MetaReply::Done
    }

    async fn append_audit(&self, chain: SiteId, command: Command) -> Result<u64, AuditWriteError> {
        match self.router.call(self.router.shard_of(Target::Desk(chain)), ShardCall::Propose(command)).await {
            ShardReply::Audited { seq } => Ok(seq),
            ShardReply::Refused(_) => Err(AuditWriteError::Refused),
            _ => Err(AuditWriteError::Unavailable),
        }
    }
}
