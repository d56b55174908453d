//! Builds the leader history of each shard from the observations of all nodes.
//! Invariant: a leader's own record takes precedence over what other nodes observed.

use actix_web::web::{Data, Json};
use node_base::peer_request::PeerRequest;
use node_services::activity::leader_history::{NodeLeaderHistory, ObservedLeader, SEEN_MAX};
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_responsive;
use node_sockets::calls::meta::read_meta;
use proto::ids::{NodeId, ShardId};
use proto::log::command::Role;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use utoipa::ToSchema;

/// The timeout for another node's history.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn routes() -> Vec<Route> {
    vec![Route::get(
        "/admin/v1/history/leaders",
        Role::Monitor,
        "history leaders",
        "List leader changes and leaderless periods",
        leaders,
    )]
}

/// A period in which one node led a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct LeaderChange {
    /// `g0` is the meta group.
    #[schema(value_type = String, example = "g1")]
    pub shard: ShardId,
    /// The node that led the shard.
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// The Raft term of the leader.
    pub epoch: u64,
    /// When the node became leader, in milliseconds since 1970.
    pub from_ms: u64,
    /// When its leadership ended, in milliseconds since 1970. Null for the current leader.
    pub until_ms: Option<u64>,
    /// How long the shard had no leader before this one, in milliseconds. Null if the previous leader is unknown.
    pub gap_ms: Option<u64>,
}

/// How far back a node's history goes.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = NodeMemory)]
pub struct NodeHistoryStart {
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
    /// When the node's process started, in milliseconds since 1970. It has no earlier history. Null if the node does not respond.
    pub since_ms: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LeaderChanges {
    /// The last 1,000 changes, oldest first.
    pub changes: Vec<LeaderChange>,
    /// The nodes that reported the changes. A change that only one node observed is missing if that node has restarted or does not respond.
    pub nodes: Vec<NodeHistoryStart>,
}

async fn leaders(app: Data<App>) -> Answer<LeaderChanges> {
    let nodes: Vec<NodeId> = read_meta(&app, |state| state.members().map(|(id, _)| id).collect())?;
    let histories = ask_responsive(&app, &LeaderHistoryRequest, HISTORY_TIMEOUT).await;
    let history_start = |node| NodeHistoryStart { node, since_ms: started(&histories, node) };
    Ok(Json(LeaderChanges { changes: merged(&histories), nodes: nodes.into_iter().map(history_start).collect() }))
}

fn started(histories: &[(NodeId, NodeLeaderHistory)], node: NodeId) -> Option<u64> {
    histories.iter().find(|(observer, _)| *observer == node).map(|(_, history)| history.since_ms)
}

/// Merges the histories of all nodes.
fn merged(histories: &[(NodeId, NodeLeaderHistory)]) -> Vec<LeaderChange> {
    let mut all: BTreeMap<(ShardId, u64), Vec<(NodeId, ObservedLeader)>> = BTreeMap::new();
    for (observer, history) in histories {
        for seen in &history.seen {
            all.entry((seen.shard, seen.epoch)).or_default().push((*observer, *seen));
        }
    }
    let mut changes: Vec<LeaderChange> = Vec::new();
    for ((shard, epoch), observations) in all {
        let Some(&(_, first)) = observations.iter().min_by_key(|(_, seen)| seen.from_ms) else { continue };
        let own = observations.iter().find(|(observer, seen)| *observer == seen.node).map(|(_, seen)| *seen);
        let from_ms = own.unwrap_or(first).from_ms;
        let until_ms = match own {
            Some(own) => own.until_ms,
            None => {
                observations.iter().filter_map(|(_, seen)| estimate_end(seen, started(histories, first.node))).min()
            }
        };
        let previous = changes.last_mut().filter(|previous| previous.shard == shard);
        let gap_ms = previous.map(|previous| {
            // Node clocks differ slightly, and a partitioned leader finds out late that it was replaced.
            let ended_ms = previous.until_ms.map_or(from_ms, |until_ms| until_ms.min(from_ms));
            previous.until_ms = Some(ended_ms);
            from_ms - ended_ms
        });
        changes.push(LeaderChange { shard, node: first.node, epoch, from_ms, until_ms, gap_ms });
    }
    changes.sort_by_key(|change| (change.from_ms, change.shard));
    changes.drain(..changes.len().saturating_sub(SEEN_MAX));
    changes
}

/// Estimates when a leadership ended if the leader's process exited and lost its own record.
/// `started_ms` is when that node's current process started.
fn estimate_end(seen: &ObservedLeader, started_ms: Option<u64>) -> Option<u64> {
    // A link can break and recover while the leader keeps running. The link failure marks the end only if the link
    // never recovered or the process was restarted.
    let was_restarted = started_ms.is_some_and(|at_ms| seen.until_ms.is_none_or(|until_ms| at_ms < until_ms));
    seen.lost_ms.filter(|_| !seen.is_back || was_restarted).or(seen.until_ms)
}

/// Requests the past leaders of each shard, as one node saw them.
#[derive(Debug, Serialize, Deserialize)]
pub struct LeaderHistoryRequest;

impl PeerRequest for LeaderHistoryRequest {
    const NAME: &str = "leaders";
    type Response = NodeLeaderHistory;
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: ShardId = ShardId(1);

    fn seen(node: u32, epoch: u64, from_ms: u64, until_ms: Option<u64>) -> ObservedLeader {
        ObservedLeader { shard: SHARD, node: NodeId(node), epoch, from_ms, until_ms, lost_ms: None, is_back: false }
    }

    fn history_of(node: u32, since_ms: u64, seen: &[ObservedLeader]) -> (NodeId, NodeLeaderHistory) {
        (NodeId(node), NodeLeaderHistory { since_ms, seen: seen.to_vec() })
    }

    /// Returns the node, start, end and gap of each change.
    fn lines(histories: &[(NodeId, NodeLeaderHistory)]) -> Vec<(u32, u64, Option<u64>, Option<u64>)> {
        let line = |change: LeaderChange| (change.node.0, change.from_ms, change.until_ms, change.gap_ms);
        merged(histories).into_iter().map(line).collect()
    }

    #[test]
    fn killed_leader_ends_when_its_links_break() {
        let lost = ObservedLeader { lost_ms: Some(500), ..seen(1, 4, 103, Some(570)) };
        let others =
            [history_of(2, 10, &[lost, seen(2, 5, 569, None)]), history_of(3, 10, &[lost, seen(2, 5, 572, None)])];
        let expected = vec![(1, 103, Some(500), None), (2, 569, None, Some(69))];
        assert_eq!(lines(&others), expected, "the old leader is down");
        let mut after_restart = others.to_vec();
        after_restart.push(history_of(1, 2_000, &[seen(2, 5, 2_100, None)]));
        assert_eq!(lines(&after_restart), expected, "the old leader has restarted");
    }

    #[test]
    fn leadership_transfer_has_no_gap_despite_earlier_link_failure() {
        let flapped = ObservedLeader { lost_ms: Some(200), is_back: true, ..seen(1, 4, 100, Some(900)) };
        let other = history_of(2, 10, &[flapped, seen(2, 5, 900, None)]);
        let expected = vec![(1, 100, Some(900), None), (2, 900, None, Some(0))];
        assert_eq!(lines(std::slice::from_ref(&other)), expected, "the old leader is down");
        assert_eq!(lines(&[other.clone(), history_of(1, 5_000, &[])]), expected, "the old leader has restarted");
        let own = history_of(1, 10, &[seen(1, 4, 90, Some(890))]);
        assert_eq!(lines(&[other, own]), [(1, 90, Some(890), None), (2, 900, None, Some(10))]);
    }

    #[test]
    fn reelected_leader_has_a_gap_for_its_restart() {
        let restarted = ObservedLeader { lost_ms: Some(1_000), is_back: true, ..seen(1, 4, 100, Some(6_000)) };
        let follower = history_of(2, 10, &[restarted, seen(1, 5, 6_000, None)]);
        let leader = history_of(1, 5_000, &[seen(1, 5, 5_990, None)]);
        assert_eq!(lines(&[leader, follower]), [(1, 100, Some(1_000), None), (1, 5_990, None, Some(4_990))]);
    }
}
