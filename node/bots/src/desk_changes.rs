//! Finds the sites whose desk has changed, with one request to each leader.
//! Invariant: a site is unchanged only if its desk's leader says so, in the same epoch as before.

use cluster::node::ClusterNode;
use futures_util::future::join_all;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::ask::ask_node_within;
use proto::ids::{Epoch, NodeId, ShardId, SiteId};
use proto::log::command::Target;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(1);

/// How many changes a shard's leader has counted.
type Position = (Epoch, u64);

/// Asks which sites have changed since these positions.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ChangedSitesRequest {
    after: BTreeMap<ShardId, Position>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ShardChanges {
    shard: ShardId,
    position: Position,
    /// `None`: any site may have changed.
    sites: Option<Vec<SiteId>>,
}

impl PeerRequest for ChangedSitesRequest {
    const NAME: &str = "changed_sites";
    type Response = Vec<ShardChanges>;
}

/// The changes in the shards that this node leads.
pub fn local(node: &ClusterNode, request: &ChangedSitesRequest) -> Vec<ShardChanges> {
    let changes = node.router.led().filter_map(|shard| {
        let epoch = shard.serving()?;
        let after = request.after.get(&shard.id).filter(|(known, _)| *known == epoch).map(|(_, count)| *count);
        let (count, sites) = shard.peek(|state, _| state.changed_sites(after.unwrap_or(u64::MAX)));
        Some(ShardChanges { shard: shard.id, position: (epoch, count), sites: after.map(|_| sites) })
    });
    changes.collect()
}

/// What has changed between the last two checks.
#[derive(Default)]
pub(super) struct DeskChanges {
    request: ChangedSitesRequest,
    /// A shard is missing if its changes are unknown.
    changed: BTreeMap<ShardId, BTreeSet<SiteId>>,
}

impl DeskChanges {
    pub(super) async fn check(&mut self, node: &ClusterNode) {
        let shards = node.router.shards().into_iter();
        let leaders: BTreeSet<NodeId> = shards.filter_map(|shard| node.leader_of(shard)).collect();
        let answers = join_all(leaders.into_iter().map(|to| ask_node_within(node, to, &self.request, TIMEOUT))).await;
        self.record(answers.into_iter().flatten().flatten().collect());
    }

    fn record(&mut self, mut answers: Vec<ShardChanges>) {
        self.changed.clear();
        // During a handover two nodes may answer for one shard. The later epoch counts.
        answers.sort_by_key(|answer| answer.position);
        for ShardChanges { shard, position, sites } in answers {
            self.request.after.insert(shard, position);
            match sites {
                Some(sites) => self.changed.insert(shard, sites.into_iter().collect()),
                None => self.changed.remove(&shard),
            };
        }
    }

    pub(super) fn includes(&self, site: SiteId, shards: u32) -> bool {
        self.changed.get(&Target::Desk(site).shard(shards)).is_none_or(|sites| sites.contains(&site))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_site_counts_as_changed_unless_its_leader_knows_better() {
        let answer = |epoch, sites| ShardChanges { shard: ShardId(1), position: (Epoch(epoch), 5), sites };
        let mut changes = DeskChanges::default();
        let mut changed = |answers| {
            changes.record(answers);
            [1, 2].map(|site| changes.includes(SiteId(site), 1))
        };
        assert_eq!(changed(vec![answer(1, Some(vec![SiteId(2)]))]), [false, true]);
        assert_eq!(changed(Vec::new()), [true, true]);
        assert_eq!(changed(vec![answer(2, None), answer(1, Some(Vec::new()))]), [true, true]);
        assert_eq!(changed(vec![answer(2, Some(Vec::new()))]), [false, false]);
    }
}
