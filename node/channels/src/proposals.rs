//! Logs the results of emails, which can outlive this node's leadership of their shard.

use cluster::node::ClusterNode;
use proto::ids::ShardId;
use proto::log::command::Command;
use proto::peer::{ShardCall, ShardReply};
use std::time::Duration;
use tokio::time::timeout;

/// The maximum wait for a proposal, and the pause before it is repeated.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);
const PROPOSE_PAUSE: Duration = Duration::from_millis(500);

/// Logs an idempotent command at whichever node leads the shard. Returns false if it was refused.
pub async fn propose_until_answered(node: &ClusterNode, shard: ShardId, command: Command) -> bool {
    loop {
        match propose(node, shard, command.clone()).await {
            Some(ShardReply::Done) => return true,
            Some(ShardReply::Refused(_)) => return false,
            _ => tokio::time::sleep(PROPOSE_PAUSE).await,
        }
    }
}

pub async fn propose(node: &ClusterNode, shard: ShardId, command: Command) -> Option<ShardReply> {
    timeout(PROPOSE_TIMEOUT, node.router.call(shard, ShardCall::Propose(command))).await.ok()
}
