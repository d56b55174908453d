//! Tracks which leaders the `node` crate has been notified of.
//! Invariant: it is notified of each leadership once, and again after the link to that leader was down, because the
//! leader has then dropped this node's subscriptions.

use proto::ids::{Epoch, NodeId, ShardId};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct LeaderNotices {
    leaders: BTreeMap<ShardId, (NodeId, Epoch)>,
    /// Shards whose link to the leader has broken since the last notification.
    lost: BTreeSet<ShardId>,
}

impl LeaderNotices {
    pub fn leader(&self, shard: ShardId) -> Option<(NodeId, Epoch)> {
        self.leaders.get(&shard).copied()
    }

    /// Records a leader. Returns true when the `node` crate must be notified.
    pub fn record(&mut self, shard: ShardId, leader: NodeId, epoch: Epoch) -> bool {
        let is_new = self.leaders.insert(shard, (leader, epoch)) != Some((leader, epoch));
        self.lost.remove(&shard) || is_new
    }

    /// Records that the link to `node` broke, so that the notifications for its leaders are repeated.
    pub fn mark_lost(&mut self, node: NodeId) {
        let led_by_node = self.leaders.iter().filter(|(_, (leader, _))| *leader == node);
        self.lost.extend(led_by_node.map(|(shard, _)| *shard));
    }

    /// Marks a leader as notified after its link came back. The caller sends the notification.
    pub fn mark_notified(&mut self, shard: ShardId, leader: NodeId) {
        if self.is_lost(shard, leader) {
            self.lost.remove(&shard);
        }
    }

    /// Whether the link to this leader has broken since the last notification.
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
    fn leadership_is_notified_once_and_again_after_a_link_failure() {
        let mut notices = LeaderNotices::default();
        assert!(notices.record(SHARD, LEADER, Epoch(64)));
        assert!(!notices.record(SHARD, LEADER, Epoch(64)));
        notices.mark_lost(NodeId(8));
        assert!(!notices.is_lost(SHARD, LEADER) && !notices.record(SHARD, LEADER, Epoch(64)));
        notices.mark_lost(LEADER);
        assert!(notices.is_lost(SHARD, LEADER) && !notices.is_lost(SHARD, NodeId(8)));
        assert!(notices.record(SHARD, LEADER, Epoch(64)));
        assert!(!notices.record(SHARD, LEADER, Epoch(64)));
        notices.mark_lost(LEADER);
        notices.mark_notified(SHARD, LEADER);
        assert!(!notices.record(SHARD, LEADER, Epoch(64)));
        assert!(notices.record(SHARD, NodeId(8), Epoch(65)));
        assert_eq!(notices.leader(SHARD), Some((NodeId(8), Epoch(65))));
    }
}
