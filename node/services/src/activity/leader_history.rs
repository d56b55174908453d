//! Records which node led each shard, as seen by this node. `node/admin/src/api/history.rs` merges the records of all
//! nodes.
//! Invariant: each shard's newest leader comes last, and there are at most `SEEN_MAX` records.

use crate::activity::RecentActivity;
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::supervisor::next_turn;
use parking_lot::Mutex;
use proto::ids::{Epoch, META_SHARD, NodeId, ShardId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The maximum number of leaders that a node records.
pub const SEEN_MAX: usize = 1_000;
/// How often to check whether this node has a replica of the meta group.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A leader of a shard, as one node saw it. All times are in milliseconds since 1970, by that node's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedLeader {
    pub shard: ShardId,
    pub node: NodeId,
    pub epoch: u64,
    pub from_ms: u64,
    /// When it stopped serving, or when the next leader became known.
    pub until_ms: Option<u64>,
    /// When the link to it last went down before the next leader became known.
    pub lost_ms: Option<u64>,
    /// Whether the link came back before the next leader became known.
    pub is_back: bool,
}

/// The leader history of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLeaderHistory {
    /// When the node's process started. Nothing earlier is recorded.
    pub since_ms: u64,
    pub seen: Vec<ObservedLeader>,
}

/// The recent leaders of all shards.
pub struct LeaderHistory {
    since_ms: u64,
    seen: Mutex<VecDeque<ObservedLeader>>,
}

impl Default for LeaderHistory {
    fn default() -> LeaderHistory {
        LeaderHistory { since_ms: now_ms(), seen: Mutex::default() }
    }
}

impl LeaderHistory {
    /// Records that a node leads the shard. May be called again for the same leadership.
    pub fn began(&self, shard: ShardId, node: NodeId, epoch: Epoch) {
        let now_ms = now_ms();
        let mut seen = self.seen.lock();
        if let Some(newest) = seen.iter_mut().rev().find(|record| record.shard == shard) {
            if newest.epoch == epoch.0 {
                newest.until_ms = None;
            }
            if newest.epoch >= epoch.0 {
                return;
            }
            newest.until_ms.get_or_insert(now_ms);
        }
        // Epoch 0 means that the leader hint had no epoch.
        if epoch.0 == 0 {
            return;
        }
        if seen.len() >= SEEN_MAX {
            seen.pop_front();
        }
        let epoch = epoch.0;
        seen.push_back(ObservedLeader {
            shard,
            node,
            epoch,
            from_ms: now_ms,
            until_ms: None,
            lost_ms: None,
            is_back: false,
        });
    }

    /// Records that this node, `me`, no longer serves the shard.
    pub fn ended(&self, shard: ShardId, me: NodeId) {
        let mut seen = self.seen.lock();
        let newest = seen.iter_mut().rev().find(|record| record.shard == shard);
        if let Some(newest) = newest.filter(|newest| newest.node == me) {
            newest.until_ms.get_or_insert_with(now_ms);
        }
    }

    /// Records that the link to a node came up or went down.
    pub fn link_changed(&self, node: NodeId, is_up: bool) {
        let (mut seen, mut shards) = (self.seen.lock(), BTreeSet::new());
        for record in seen.iter_mut().rev() {
            if shards.insert(record.shard) && record.node == node {
                record.is_back = is_up;
                if !is_up {
                    record.lost_ms = Some(now_ms());
                }
            }
        }
    }

    pub fn snapshot(&self) -> NodeLeaderHistory {
        NodeLeaderHistory { since_ms: self.since_ms, seen: self.seen.lock().iter().copied().collect() }
    }
}

/// Tracks the meta group's leader until the node stops. The cluster's hooks report only the other shards.
pub async fn watch_meta(node: Weak<ClusterNode>, activity: Arc<RecentActivity>) {
    while let Some(node) = next_turn(&node, POLL_INTERVAL).await {
        let me = node.me;
        let meta = node.running().into_iter().find(|running| running.shard.is_none());
        drop(node);
        // A node that is joining has no replica of the meta group yet.
        let Some(mut leadership) = meta.map(|meta| meta.group.watch_leadership()) else { continue };
        loop {
            let current = *leadership.borrow_and_update();
            if !current.serving {
                activity.leaders.ended(META_SHARD, me);
            }
            // This node's own leadership is recorded only after it starts serving.
            if let Some((_, leader)) = current.leader.filter(|(_, leader)| *leader != me || current.serving) {
                activity.leaders.began(META_SHARD, leader, current.epoch);
            }
            if leadership.changed().await.is_err() {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId(3);
    const ME: NodeId = NodeId(1);
    const OTHER: NodeId = NodeId(2);

    #[test]
    fn leader_is_recorded_once_and_ends_when_the_next_begins() {
        let history = LeaderHistory::default();
        history.began(SHARD, OTHER, Epoch(0));
        assert!(history.snapshot().seen.is_empty());
        history.began(SHARD, OTHER, Epoch(4));
        history.began(SHARD, OTHER, Epoch(4));
        history.began(ShardId(5), OTHER, Epoch(9));
        history.link_changed(OTHER, false);
        history.began(SHARD, ME, Epoch(5));
        history.link_changed(OTHER, true);
        history.began(SHARD, OTHER, Epoch(4));
        let seen = history.snapshot().seen;
        let summary: Vec<(u32, u64, bool, bool, bool)> = seen
            .iter()
            .map(|one| (one.shard.0, one.epoch, one.until_ms.is_some(), one.lost_ms.is_some(), one.is_back))
            .collect();
        assert_eq!(summary, [(3, 4, true, true, false), (5, 9, false, true, true), (3, 5, false, false, false)]);
        history.ended(SHARD, OTHER);
        assert_eq!(history.snapshot().seen[2].until_ms, None, "another node leads it");
        history.ended(SHARD, ME);
        assert!(history.snapshot().seen[2].until_ms.is_some());
    }

    #[test]
    fn oldest_leaders_are_evicted() {
        let history = LeaderHistory::default();
        for epoch in 1..=SEEN_MAX as u64 + 1 {
            history.began(SHARD, ME, Epoch(epoch));
        }
        let seen = history.snapshot().seen;
        assert_eq!((seen.len(), seen[0].epoch), (SEEN_MAX, 2));
    }
}
