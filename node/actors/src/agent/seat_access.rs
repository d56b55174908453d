//! Takes the conversations of agents who may no longer have any: suspended or removed agents, and viewers. The meta group's state says who
//! they are, and the leader of each agent's shard carries it out.
//! Invariant: whichever node dies in between, the next leader of the shard does it.

use cluster::node::ClusterNode;
use node_base::node_handle::NodeHandle;
use proto::ids::{AgentId, Epoch};
use proto::log::command::{Command, Target};
use proto::model::agent::AgentChange;
use proto::peer::{Refused, ShardCall, ShardReply};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The accounts are checked at least this often, also without a change: this node may have become a leader.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What each agent's shard was last told, and in which epoch.
type Applied = BTreeMap<AgentId, (Epoch, bool)>;

/// Checks the accounts whenever the meta group's state changes, for as long as the node runs.
pub async fn follow(handle: Weak<NodeHandle>) {
    let mut told = Applied::new();
    loop {
        let Some(created) = handle.upgrade().map(|handle| handle.node()) else { return };
        let Some(here) = created else {
            // This begins while the node is being created.
            tokio::time::sleep(CHECK_INTERVAL).await;
            continue;
        };
        // Taken before the check, so that a change during the check starts another one.
        let watch = here.watch_meta();
        check_accounts(&here, &mut told).await;
        drop(here);
        match watch {
            Some(mut changes) => drop(tokio::time::timeout(CHECK_INTERVAL, changes.changed()).await),
            None => tokio::time::sleep(CHECK_INTERVAL).await,
        }
    }
}

async fn check_accounts(node: &Arc<ClusterNode>, told: &mut Applied) {
    if node.version() < 2 {
        return;
    }
    let barred: Vec<AgentId> = node
        .with_meta(|state| state.agents.keys().filter(|agent| !state.is_assignable(**agent)).copied().collect())
        .unwrap_or_default();
    let back = told.iter().filter(|(agent, (_, is_barred))| *is_barred && barred.binary_search(agent).is_err());
    let back: Vec<AgentId> = back.map(|(agent, _)| *agent).collect();
    let all = barred.into_iter().map(|agent| (agent, true)).chain(back.into_iter().map(|agent| (agent, false)));
    for (agent, is_barred) in all {
        let shard = node.router.shard_of(Target::Agent(agent));
        let Some(epoch) = node.router.local(shard).and_then(|local| local.serving()) else { continue };
        if told.get(&agent) != Some(&(epoch, is_barred)) && set(node, agent, is_barred).await {
            told.insert(agent, (epoch, is_barred));
        }
    }
}

/// Tells the agent's shard whether the agent is barred from having conversations. True once the shard has stored it, and for an agent
/// whom it does not know: one who never logged in has no conversations.
pub async fn set(node: &ClusterNode, agent: AgentId, barred: bool) -> bool {
    let change = Box::new(AgentChange::Barred { barred });
    let shard = node.router.shard_of(Target::Agent(agent));
    let asked = node.router.call(shard, ShardCall::Propose(Command::Agent { agent, change })).await;
    matches!(asked, ShardReply::Done | ShardReply::Refused(Refused::UnknownAgent))
}
