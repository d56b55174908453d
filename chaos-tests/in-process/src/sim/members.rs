//! Sets the states of nodes, such as draining or leaving, as the operator of a simulated cluster.
//! Invariant: a request is repeated until a serving node shows the wanted state, and again if a late earlier request undoes it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::node::ClusterNode;
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, NodeState};

use super::run::World;

const SAY_EVERY: Duration = Duration::from_millis(400);
const WITHIN: Duration = Duration::from_secs(2);

/// The state that the operator last wanted for each node.
#[derive(Default)]
pub(super) struct WantedNodes {
    wanted: BTreeMap<NodeId, NodeState>,
    /// Whether a node is not in its wanted state yet.
    is_open: bool,
    looked_at: Duration,
    said_at: Duration,
}

impl WantedNodes {
    /// Sets the wanted state of a node.
    pub fn want(&mut self, node: NodeId, state: NodeState) {
        // A node that has to leave never comes back.
        if self.wanted.get(&node) != Some(&NodeState::Leaving) {
            self.wanted.insert(node, state);
            self.is_open = true;
        }
    }

    /// Whether all nodes are in their wanted states and no request is still in progress.
    pub fn are_true(&self, now: Duration) -> bool {
        !self.is_open && (self.said_at.is_zero() || now > self.said_at + WITHIN)
    }

    /// Requests the states that are missing, from time to time.
    pub fn say(&mut self, world: &World) {
        let now = world.sim.elapsed();
        if self.wanted.is_empty() || now < self.looked_at + SAY_EVERY {
            return;
        }
        self.looked_at = now;
        let machines = world.machines.iter().filter_map(|machine| Some((machine.node()?, machine.runtime()?)));
        let Some((node, runtime)) = machines.max_by_key(|(node, _)| is_leader(node)) else { return };
        let _entered = runtime.enter();
        self.is_open = false;
        for (&of, &state) in self.wanted.iter().filter(|(of, state)| !is_so(&node, **of, **state)) {
            self.is_open = true;
            self.said_at = now;
            let ask = node.clone();
            node.spawn(async move {
                // If it is refused or not answered, it is sent again later.
                let _ = ask.meta_propose(MetaCommand::SetNodeState { node: of, state }, WITHIN).await;
            });
        }
    }
}

fn is_leader(node: &Arc<ClusterNode>) -> bool {
    node.running().iter().any(|running| running.group.shard.0 == 0 && running.group.leadership().serving)
}

fn is_so(node: &Arc<ClusterNode>, of: NodeId, wanted: NodeState) -> bool {
    let state = node.with_meta(|state| state.nodes.get(&of).map(|row| row.state));
    match state {
        // The node was removed.
        Some(None | Some(NodeState::Removed)) => true,
        Some(Some(state)) => state == wanted && wanted != NodeState::Leaving,
        // This node has not loaded the meta group yet.
        None => false,
    }
}
