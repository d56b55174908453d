//! Decides which unreachable members the meta leader marks as dead.
//! Invariant: the mark is the only effect of a replacement on the old member. It keeps each replica and vote until
//! another node has taken over, and is alive again when it returns, so a wrong guess costs only a needless copy.

use crate::meta::MetaState;
use proto::ids::NodeId;
use proto::log::command::MetaCommand;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// If a node joins at another address while a member is down, the member has this long for a restart.
const RESTART_GRACE: Duration = Duration::from_secs(15);

/// The members that the meta leader cannot reach.
#[derive(Default)]
pub(super) struct Outages(BTreeMap<NodeId, Outage>);

struct Outage {
    since: Instant,
    /// Nodes with a higher ID have joined during the outage.
    newest_node: NodeId,
}

impl Outages {
    /// Records which members are up, and returns the commands that mark members as dead or alive.
    pub fn update(
        &mut self,
        state: &MetaState,
        is_up: impl Fn(NodeId) -> bool,
        dead_after: Duration,
        now: Instant,
    ) -> Vec<MetaCommand> {
        let Some(&newest_node) = state.nodes.keys().next_back() else { return Vec::new() };
        let mut commands = Vec::new();
        for (node, row) in state.members() {
            let dead = if is_up(node) {
                self.0.remove(&node);
                false
            } else {
                let outage = self.0.entry(node).or_insert(Outage { since: now, newest_node });
                let down_for = now - outage.since;
                let is_replaced = state.members().any(|(id, other)| {
                    let is_newcomer = id > outage.newest_node && down_for >= RESTART_GRACE;
                    id != node && (other.address.peer == row.address.peer || is_newcomer) && is_up(id)
                });
                row.dead || is_replaced || down_for >= dead_after
            };
            if dead != row.dead {
                commands.push(MetaCommand::SetNodeDead { node, dead });
            }
        }
        commands
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::meta::NodeRow;
    use proto::log::command::NodeAddress;

    struct Leader {
        state: MetaState,
        outages: Outages,
        start: Instant,
    }

    impl Leader {
        fn of(peers: &[&str]) -> Leader {
            let mut leader = Leader { state: MetaState::default(), outages: Outages::default(), start: Instant::now() };
            peers.iter().for_each(|peer| leader.join(peer));
            leader
        }

        fn join(&mut self, peer: &str) {
            let address = NodeAddress { peer: peer.into(), client: String::new(), admin: String::new() };
            self.state.nodes.insert(NodeId(self.state.nodes.len() as u32 + 1), NodeRow::new(address));
        }

        /// Runs a round, and returns the dead nodes.
        fn round(&mut self, at_s: u64, down: &[u32]) -> Vec<u32> {
            let now = self.start + Duration::from_secs(at_s);
            let is_up = |node: NodeId| !down.contains(&node.0);
            for command in self.outages.update(&self.state, is_up, Duration::from_secs(300), now) {
                self.state.apply(0, command);
            }
            self.state.members().filter(|(_, row)| row.dead).map(|(node, _)| node.0).collect()
        }
    }

    #[test]
    fn member_is_dead_once_another_node_runs_at_its_address() {
        let mut leader = Leader::of(&["a", "b", "c", "c"]);
        assert!(leader.round(0, &[3, 4]).is_empty());
        assert_eq!(leader.round(0, &[3]), [3]);
        assert_eq!(leader.round(1, &[3, 4]), [3], "the replacement restarts");
        assert!(leader.round(2, &[]).is_empty(), "the member is back, and has not reported its address yet");
    }

    #[test]
    fn join_at_a_new_address_leaves_time_for_a_restart() {
        let mut leader = Leader::of(&["a", "b", "c"]);
        leader.round(0, &[3]);
        leader.join("d");
        assert!(leader.round(14, &[3]).is_empty());
        assert_eq!(leader.round(15, &[3]), [3]);
    }

    #[test]
    fn member_without_a_replacement_is_dead_after_the_timeout() {
        let mut leader = Leader::of(&["a", "b", "c", "d"]);
        leader.round(0, &[3]);
        assert!(leader.round(299, &[3]).is_empty());
        assert_eq!(leader.round(300, &[3]), [3]);
    }
}
