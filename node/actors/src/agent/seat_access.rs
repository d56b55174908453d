//! Unassigns the conversations of agents who may no longer have any: suspended or removed agents, and viewers. The meta
//! group's state identifies them, and the leader of each agent's shard applies the change.
//! Invariant: if a node dies before it has applied the change, the shard's next leader applies it.

use cluster::node::ClusterNode;
use node_base::node_handle::NodeHandle;
use proto::ids::{AgentId, Epoch};
use proto::log::command::{Command, Target};
use proto::model::agent::AgentChange;
use proto::peer::{Refused, ShardCall, ShardReply};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The accounts are checked at least this often, even without a change, because this node may have become a leader.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// For each agent, the epoch of the last update sent to their shard, and whether it barred them from conversations.
type SentSeatAccess = BTreeMap<AgentId, (Epoch, bool)>;

/// Checks the accounts whenever the meta group's state changes, for as long as the node runs.
pub async fn follow(handle: Weak<NodeHandle>) {
    let mut applied = SentSeatAccess::new();
    loop {
        let Some(created) = handle.upgrade().map(|handle| handle.node()) else { return };
        let Some(node) = created else {
            // This task starts while the node is still being created.
            tokio::time::sleep(CHECK_INTERVAL).await;
            continue;
        };
        // Subscribe before the check, so that a change during the check triggers another one.
        let watch = node.watch_meta();
        check_accounts(&node, &mut applied).await;
        drop(node);
        match watch {
            Some(mut changes) => drop(tokio::time::timeout(CHECK_INTERVAL, changes.changed()).await),
            None => tokio::time::sleep(CHECK_INTERVAL).await,
        }
    }
}

async fn check_accounts(node: &Arc<ClusterNode>, applied: &mut SentSeatAccess) {
    let barred: Vec<AgentId> = node
        .with_meta(|state| state.agents.keys().filter(|agent| !state.is_assignable(**agent)).copied().collect())
        .unwrap_or_default();
    let unbarred = applied
        .iter()
        .filter(|(agent, (_, is_access_revoked))| *is_access_revoked && barred.binary_search(agent).is_err());
    let unbarred: Vec<AgentId> = unbarred.map(|(agent, _)| *agent).collect();
    let all = barred.into_iter().map(|agent| (agent, true)).chain(unbarred.into_iter().map(|agent| (agent, false)));
    for (agent, is_access_revoked) in all {
        let shard = node.router.shard_of(Target::Agent(agent));
        let Some(epoch) = node.router.local(shard).and_then(|local| local.serving()) else { continue };
        if applied.get(&agent) != Some(&(epoch, is_access_revoked)) && set(node, agent, is_access_revoked).await {
            applied.insert(agent, (epoch, is_access_revoked));
        }
    }
}

/// Sets in the agent's shard whether the agent is barred from having conversations. Returns true once the shard has
/// stored it, or if the shard does not know the agent. Such an agent has never logged in and has no conversations.
pub async fn set(node: &ClusterNode, agent: AgentId, barred: bool) -> bool {
    let change = Box::new(AgentChange::Barred { barred });
    let shard = node.router.shard_of(Target::Agent(agent));
    let reply = node.router.call(shard, ShardCall::Propose(Command::Agent { agent, change })).await;
    matches!(reply, ShardReply::Done | ShardReply::Refused(Refused::UnknownAgent))
}
