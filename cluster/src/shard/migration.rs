//! Brings a new shard, or one from an earlier release, to a version that this build serves.
//! Invariant: below `SERVED_MIN`, a leader logs nothing but the change of the version.

use super::Shard;
use crate::router::ReplyTo;
use proto::ids::Epoch;
use proto::log::command::Command;
use proto::peer::ShardReply;
use proto::version::SERVED_MIN;
use std::time::Duration;

/// The pause before the next step, after a failure or while a checkpoint still has to add index rows.
const PAUSE: Duration = Duration::from_millis(50);
/// After this time without a reply, the leadership is checked again.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

impl Shard {
    /// Takes one step as the leader of `epoch`. Repeat it until the state can be served.
    pub(super) async fn migrate(&self, epoch: Epoch) {
        let (from, hash) = self.peek(|state, _| (state.version(), state.state_hash()));
        if from >= SERVED_MIN || !self.raise(epoch, from, hash).await {
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Logs the cluster's version, and returns whether it was applied.
    async fn raise(&self, epoch: Epoch, from: u16, hash: u64) -> bool {
        let version = (self.cluster_version)();
        let state_hash = format!("{hash:016x}");
        tracing::info!(shard = %self.id, from, version, state_hash, "upgrading the shard to the cluster version");
        self.proposer.epoch_changed(Some(epoch));
        let (tx, rx) = tokio::sync::oneshot::channel();
        self.proposer.push(epoch, &Command::SetShardVersion { version }, ReplyTo::Oneshot(tx));
        matches!(tokio::time::timeout(REPLY_TIMEOUT, rx).await, Ok(Ok(ShardReply::Done)))
    }
}
