//! Sets the states of nodes, such as draining or leaving, as the operator of a simulated cluster.
//! Invariant: a request is repeated until a serving node shows the desired state, and again if a late earlier request
//! undoes it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::node::ClusterNode;
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, NodeState};

use super::run::World;

const RETRY_INTERVAL: Duration = Duration::from_millis(400);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The latest desired state of each node.
#[derive(Default)]
pub(super) struct DesiredStates {
    desired: BTreeMap<NodeId, NodeState>,
    /// Whether a node is not in its desired state yet.
    is_pending: bool,
    polled_at: Duration,
    requested_at: Duration,
}

impl DesiredStates {
    /// Sets the desired state of a node.
    pub fn set_desired(&mut self, node: NodeId, state: NodeState) {
        // The `Leaving` state is final.
        if self.desired.get(&node) != Some(&NodeState::Leaving) {
            self.desired.insert(node, state);
            self.is_pending = true;
        }
    }

    /// Whether all nodes are in their desired states and no request is still in progress.
    pub fn is_settled(&self, now: Duration) -> bool {
        !self.is_pending && (self.requested_at.is_zero() || now > self.requested_at + REQUEST_TIMEOUT)
    }

    /// Periodically requests the desired state of each node that is not in it yet.
    pub fn reconcile(&mut self, world: &World) {
        let now = world.sim.elapsed();
        if self.desired.is_empty() || now < self.polled_at + RETRY_INTERVAL {
            return;
        }
        self.polled_at = now;
        let machines = world.machines.iter().filter_map(|machine| Some((machine.node()?, machine.runtime()?)));
        let Some((node, runtime)) = machines.max_by_key(|(node, _)| is_leader(node)) else { return };
        let _entered = runtime.enter();
        self.is_pending = false;
        for (&id, &state) in self.desired.iter().filter(|(id, state)| !has_state(&node, **id, **state)) {
            self.is_pending = true;
            self.requested_at = now;
            let proposer = node.clone();
            node.spawn(async move {
                // If it is refused or not answered, it is sent again later.
                let _ = proposer.meta_propose(MetaCommand::SetNodeState { node: id, state }, REQUEST_TIMEOUT).await;
            });
        }
    }
}

fn is_leader(node: &Arc<ClusterNode>) -> bool {
    node.running().iter().any(|running| running.group.shard.0 == 0 && running.group.leadership().serving)
}

fn has_state(node: &Arc<ClusterNode>, id: NodeId, desired: NodeState) -> bool {
    let state = node.with_meta(|state| state.nodes.get(&id).map(|row| row.state));
    match state {
        // The node was removed.
        Some(None | Some(NodeState::Removed)) => true,
        Some(Some(state)) => state == desired && desired != NodeState::Leaving,
        // This node has not loaded the meta group yet.
        None => false,
    }
}
