//! Remembers which leaders the `node` crate was told of.
//! Invariant: it is told of each leadership once, and again after the link to that leader was down, because the leader has then dropped this node's
//! subscriptions.

use proto::ids::{Epoch, NodeId, ShardId};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct LeaderNotices {
    leaders: BTreeMap<ShardId, (NodeId, Epoch)>,
    /// Shards whose leader was told, and the link to it has broken since.
    lost: BTreeSet<ShardId>,
}

impl LeaderNotices {
    pub fn leader(&self, shard: ShardId) -> Option<(NodeId, Epoch)> {
        self.leaders.get(&shard).copied()
    }

    /// Records a leader. Returns true when the `node` crate must be told of it.
    pub fn note(&mut self, shard: ShardId, leader: NodeId, epoch: Epoch) -> bool {
        let is_new = self.leaders.insert(shard, (leader, epoch)) != Some((leader, epoch));
        self.lost.remove(&shard) || is_new
    }

    /// The link to `node` broke: the leaders on it must be told again.
    pub fn lose(&mut self, node: NodeId) {
        let of_node = self.leaders.iter().filter(|(_, (leader, _))| *leader == node);
        self.lost.extend(of_node.map(|(shard, _)| *shard));
    }

    /// Marks a leader as told again after its link came back. The caller does the telling.
    pub fn find(&mut self, shard: ShardId, leader: NodeId) {
        if self.is_lost(shard, leader) {
            self.lost.remove(&shard);
        }
    }

    /// Whether this leader was told, and the link to it has broken since.
    pub fn is_lost(&self, shard: ShardId, leader: NodeId) -> bool {
        self.lost.contains(&shard) && self.leaders.get(&shard).is_some_and(|(known, _)| *known == leader)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId(4);
    const LEADER: NodeId = NodeId(7);

    #[test]
    fn a_leadership_is_told_once_and_again_after_its_link_was_down() {
        let mut told = LeaderNotices::default();
        assert!(told.note(SHARD, LEADER, Epoch(64)));
        assert!(!told.note(SHARD, LEADER, Epoch(64)));
        told.lose(NodeId(8));
        assert!(!told.is_lost(SHARD, LEADER) && !told.note(SHARD, LEADER, Epoch(64)));
        told.lose(LEADER);
        assert!(told.is_lost(SHARD, LEADER) && !told.is_lost(SHARD, NodeId(8)));
        assert!(told.note(SHARD, LEADER, Epoch(64)));
        assert!(!told.note(SHARD, LEADER, Epoch(64)));
        told.lose(LEADER);
        told.find(SHARD, LEADER);
        assert!(!told.note(SHARD, LEADER, Epoch(64)));
        assert!(told.note(SHARD, NodeId(8), Epoch(65)));
        assert_eq!(told.leader(SHARD), Some((NodeId(8), Epoch(65))));
    }
}
