//! Summarizes the cluster's health: which nodes are down, which shards have no leader, and what still works.
//! Invariant: the verdict is derived from the nodes and shards in the same response. With three or more nodes, healthy
//! means that any one of them can be stopped.

use super::nodes::NodeView;
use super::redundancy::{crowded_zones, lagging, required_nodes, serving_nodes, zone_count};
use super::shards::ShardView;
use cluster::meta::REPLICATION;
use node_base::telemetry::warnings::Warning;
use node_sockets::calls::quorum::{is_or_are, listed, one_of};
use proto::ids::{META_SHARD, NodeId, ShardId};
use serde::Serialize;
use std::collections::BTreeSet;
use utoipa::ToSchema;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// Every node is up and every replica has caught up. With three or more nodes, any one of them can be stopped.
    Healthy,
    /// Everything works, but something needs attention.
    Degraded,
    /// Some shards have no leader, so their conversations cannot continue.
    Failing,
}

/// Whether the cluster is healthy, and what to do if not.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = Verdict)]
pub struct HealthAssessment {
    pub state: Health,
    /// A short description of what is down, what is affected and what to do.
    pub summary: String,
    #[schema(value_type = Vec<String>, example = json!(["n2"]))]
    pub nodes_down: Vec<NodeId>,
    /// Nodes that must not be stopped now, in a cluster of three or more. A failure can take up to five seconds to show here.
    #[schema(value_type = Vec<String>, example = json!(["n1", "n3"]))]
    pub nodes_required: Vec<NodeId>,
    /// Shards that have lost quorum. They recover once a majority of their voters is up.
    #[schema(value_type = Vec<String>, example = json!(["g3"]))]
    pub shards_without_majority: Vec<ShardId>,
    /// Shards that have a majority and are about to elect a leader.
    #[schema(value_type = Vec<String>, example = json!([]))]
    pub shards_electing: Vec<ShardId>,
    /// Whether the last scheduled backup has failed, or the next one is overdue. It does not affect `state`.
    #[schema(required = false)]
    pub backups_failing: bool,
    /// Whether the responding node supports a newer format version than the active one. It does not affect `state`.
    #[schema(required = false)]
    pub upgrade_unfinished: bool,
    /// Other problems that need attention. A warning about one node starts with that node's ID.
    pub warnings: Vec<String>,
    /// The warnings in structured form, for localization.
    pub causes: Vec<WarningView>,
    /// Recommended steps that do not affect the state.
    pub advice: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct WarningView {
    /// The matching entry in `warnings`.
    pub text: String,
    /// The node that reported the warning. Null if the warning applies to the whole cluster.
    #[schema(value_type = Option<String>, example = "n2")]
    pub node: Option<NodeId>,
    #[serde(flatten)]
    pub what: Warning,
}

impl WarningView {
    pub fn new(node: Option<NodeId>, what: Warning) -> Self {
        let text = node.map_or_else(|| what.to_string(), |node| format!("{node}: {what}"));
        WarningView { text, node, what }
    }
}

/// The warnings about replicas and zones, and the advice about zones.
fn check_redundancy(nodes: &[NodeView], shards: &[ShardView], required: &[NodeId]) -> (Vec<WarningView>, Vec<String>) {
    let mut causes: Vec<WarningView> =
        lagging(nodes, shards).into_iter().map(|(node, what)| WarningView::new(Some(node), what)).collect();
    // Skip this warning if its only cause is a node that is down, because the summary already says what to do.
    if !required.is_empty() && (!causes.is_empty() || nodes.iter().all(|node| node.up)) {
        causes.push(WarningView::new(None, Warning::NodesRequired { nodes: required.to_vec() }));
    }
    let crowded = crowded_zones(nodes, shards);
    // With two zones, one always holds a majority. That must not keep the cluster degraded forever.
    if zone_count(nodes) < REPLICATION {
        let advice = "Two zones cannot survive the failure of either one: add a node in a third zone.";
        return (causes, crowded.first().map(|_| advice.to_owned()).into_iter().collect());
    }
    causes.extend(crowded.into_iter().map(|what| WarningView::new(None, what)));
    (causes, Vec::new())
}

/// Assesses the cluster as the responding node sees it. `texts` are the warnings that have no structured form.
pub fn assess(
    nodes: &[NodeView],
    shards: &[ShardView],
    reported: Vec<WarningView>,
    texts: Vec<String>,
) -> HealthAssessment {
    let nodes_required = required_nodes(nodes, shards);
    let (mut causes, advice) = check_redundancy(nodes, shards, &nodes_required);
    causes.extend(reported);
    let warnings: Vec<String> = causes.iter().map(|cause| cause.text.clone()).chain(texts).collect();
    let nodes_down: Vec<NodeId> = nodes.iter().filter(|node| !node.up).map(|node| node.node).collect();
    let has_majority = |shard: &&ShardView| {
        let voters = shard.replicas.iter().filter(|replica| replica.voter != Some(false));
        let up = voters.clone().filter(|replica| !nodes_down.contains(&replica.node) && !replica.is_missing).count();
        2 * up > voters.count()
    };
    // A shard whose leader responds has a majority, regardless of this node's links.
    let (majority, lost): (Vec<_>, Vec<_>) =
        shards.iter().filter(|shard| shard.leader.is_none()).partition(has_majority);
    let ids = |shards: Vec<&ShardView>| shards.into_iter().map(|shard| shard.shard).collect::<Vec<_>>();
    let (shards_electing, shards_without_majority) = (ids(majority), ids(lost));
    let state = match () {
        () if !shards_without_majority.is_empty() || !shards_electing.is_empty() => Health::Failing,
        () if !nodes_down.is_empty() || !warnings.is_empty() => Health::Degraded,
        () => Health::Healthy,
    };
    let mut summary = Vec::new();
    if !nodes_down.is_empty() {
        summary.push(format!("{} {} down.", listed(&nodes_down), is_or_are(nodes_down.len())));
    }
    let (replaced, restartable): (Vec<NodeId>, Vec<NodeId>) =
        nodes_down.iter().partition(|node| is_replaced(nodes, **node));
    summary
        .extend(replaced.iter().map(|node| format!("Another node has the address of {node}, whose disk may be lost.")));
    if !shards_without_majority.is_empty() {
        let (lost, have) = (listed(&shards_without_majority), has_or_have(shards_without_majority.len()));
        summary.push(format!("{lost} {have} lost quorum{}.", describe_impact(&shards_without_majority)));
        summary.push(advise_on_lost_quorum(shards, &shards_without_majority, &restartable, &replaced));
    }
    if !shards_electing.is_empty() {
        let have = has_or_have(shards_electing.len());
        summary.push(format!("{} {have} no leader right now.", listed(&shards_electing)));
        // A node that was started from a copy or a snapshot does not vote until the others have answered.
        if shards_without_majority.is_empty() && !restartable.is_empty() {
            summary.push(format!("If that lasts, restart {}.", listed(&restartable)));
        }
    }
    let serving = shards.len() - shards_without_majority.len() - shards_electing.len();
    summary.push(match (state, serving) {
        (Health::Failing, 0) => "No shard is available.".to_owned(),
        (Health::Failing, _) => format!("The other {serving} of {} shards are available.", shards.len()),
        _ => describe_availability(nodes, shards, &restartable, &replaced),
    });
    summary.extend(warnings.iter().map(|text| format!("{}.", text.trim_end_matches('.'))));
    summary.extend(advice.iter().cloned());
    let summary = summary.join(" ");
    HealthAssessment {
        state,
        summary,
        nodes_down,
        nodes_required,
        shards_without_majority,
        shards_electing,
        backups_failing: false,
        upgrade_unfinished: false,
        warnings,
        causes,
        advice,
    }
}

/// Describes what is unavailable while these shards have no majority.
fn describe_impact(lost: &[ShardId]) -> &'static str {
    match (lost.contains(&META_SHARD), lost.len()) {
        (true, 1) => ": administration is unavailable",
        (true, _) => ": administration and the affected conversations are unavailable",
        (false, _) => {
            ": the affected conversations are unavailable, and so may be the routing and settings of some sites"
        }
    }
}

/// Whether a running or newer node has the peer address of a node that is down.
fn is_replaced(nodes: &[NodeView], down: NodeId) -> bool {
    let peer = nodes.iter().find(|view| view.node == down).map(|view| &view.peer);
    nodes.iter().any(|other| Some(&other.peer) == peer && (other.up || other.node > down))
}

/// No node can know whether the disk of a node that is down still exists, so the advice covers both cases.
fn advise_on_lost_quorum(
    shards: &[ShardView],
    lost: &[ShardId],
    restartable: &[NodeId],
    replaced: &[NodeId],
) -> String {
    let replicas = shards.iter().filter(|shard| lost.contains(&shard.shard)).flat_map(|shard| &shard.replicas);
    let votes = |node: &NodeId| replicas.clone().any(|replica| replica.node == *node && replica.voter != Some(false));
    for (nodes, how) in [(restartable, "with its data"), (replaced, "at another address if its disk still exists")] {
        let voters: Vec<NodeId> = nodes.iter().copied().filter(votes).collect();
        if !voters.is_empty() {
            return format!(
                "Restart {} {how}. If the disks are lost, acknowledged data may be lost too: see `everdesk recover --help`.",
                one_of(&voters)
            );
        }
    }
    let empty: BTreeSet<NodeId> = replicas.filter(|replica| replica.is_missing).map(|replica| replica.node).collect();
    if empty.is_empty() {
        return "This node does not have the cluster's state, so check the status on another node.".to_owned();
    }
    format!(
        "Replicas are missing on {}. If that lasts, their data is lost: see `everdesk recover --help`.",
        listed(&Vec::from_iter(empty))
    )
}

/// Describes a cluster in which every shard works, and advises restoring or removing any nodes that are down.
fn describe_availability(
    nodes: &[NodeView],
    shards: &[ShardView],
    restartable: &[NodeId],
    replaced: &[NodeId],
) -> String {
    let up = serving_nodes(nodes).len();
    let mut text = format!("{up} of {} nodes are serving, and all {} shards have a leader.", nodes.len(), shards.len());
    let has_replica = |id: NodeId| shards.iter().flat_map(|shard| &shard.replicas).any(|replica| replica.node == id);
    let is_dead = |id: NodeId| nodes.iter().any(|node| node.node == id && node.dead);
    let (unused, needed): (Vec<NodeId>, Vec<NodeId>) =
        restartable.iter().partition(|id| is_dead(**id) && !has_replica(**id));
    if !needed.is_empty() {
        text += " Restore the missing nodes before another one fails.";
    }
    for node in replaced.iter().chain(&unused) {
        text += &format!(" If {node} will not return, run `everdesk admin remove {node}`.");
    }
    text
}

fn has_or_have(count: usize) -> &'static str {
    if count == 1 { "has" } else { "have" }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::nodes::State;
    use super::super::shards::ReplicaView;
    use super::*;
    use node_base::telemetry::copy_progress::CopyView;
    use proto::ids::ReplicaId;

    pub fn node(id: u32, up: bool) -> NodeView {
        NodeView {
            node: NodeId(id),
            peer: format!("host{id}:7080"),
            client: String::new(),
            admin: String::new(),
            up,
            state: State::Active,
            dead: false,
            zone: String::new(),
            is_starting: false,
        }
    }

    pub fn shard(id: u32, leader: Option<u32>) -> ShardView {
        let replica =
            |node| ReplicaView { caught_up: true, ..ReplicaView::new(ReplicaId(node), NodeId(node), Some(true)) };
        let replicas = (1..=3).map(replica).collect();
        let (leader, voter_sets) = (leader.map(NodeId), vec![[1, 2, 3].into()]);
        ShardView {
            shard: ShardId(id),
            leader,
            epoch: 1,
            applied: None,
            state_hash: None,
            serving: false,
            replicas,
            voter_sets,
        }
    }

    #[test]
    fn lost_quorum_is_reported_with_its_impact() {
        let nodes = [node(1, false), node(2, false), node(3, true)];
        let verdict = assess(&nodes, &[shard(0, None), shard(1, None)], Vec::new(), Vec::new());
        assert_eq!(verdict.state, Health::Failing);
        assert_eq!(verdict.shards_without_majority, [ShardId(0), ShardId(1)]);
        for part in ["n1 and n2 are down", "g0 and g1 have lost quorum", "administration", "Restart n1 or n2"] {
            assert!(verdict.summary.contains(part), "{}", verdict.summary);
        }
    }

    #[test]
    fn one_node_down_is_degraded_and_an_election_is_not_lost_quorum() {
        let nodes = [node(1, true), node(2, false), node(3, true)];
        let verdict = assess(&nodes, &[shard(0, Some(1)), shard(1, Some(3))], Vec::new(), Vec::new());
        assert_eq!((verdict.state, verdict.nodes_down.as_slice()), (Health::Degraded, &[NodeId(2)][..]));
        let verdict = assess(&nodes, &[shard(0, Some(1)), shard(1, None)], Vec::new(), Vec::new());
        assert_eq!((verdict.shards_electing.as_slice(), verdict.shards_without_majority.len()), (&[ShardId(1)][..], 0));
        assert!(verdict.summary.contains("If that lasts, restart n2."), "{}", verdict.summary);
    }

    #[test]
    fn replicas_that_lost_their_data_do_not_count_toward_a_quorum() {
        let mut lost = shard(1, None);
        lost.replicas[2].is_missing = true;
        let verdict = assess(&[node(1, false), node(2, true), node(3, true)], &[lost], Vec::new(), Vec::new());
        assert!(
            verdict.summary.contains("g1 has lost quorum") && verdict.summary.contains("Restart n1"),
            "{verdict:?}"
        );
    }

    fn replacement(id: u32, of: u32) -> NodeView {
        NodeView { node: NodeId(id), ..node(of, true) }
    }

    #[test]
    fn lost_quorum_promises_neither_data_nor_a_replaced_disk() {
        let nodes = [node(1, true), node(2, false), node(3, false), replacement(4, 2), replacement(5, 3)];
        for (count, advice) in [
            (3, "Restart n2 or n3 with its data."),
            (4, "Restart n3 with its data."),
            (5, "Restart n2 or n3 at another address if its disk still exists."),
        ] {
            let summary = assess(&nodes[..count], &[shard(0, None)], Vec::new(), Vec::new()).summary;
            assert!(summary.contains(advice) && summary.contains("everdesk recover"), "{summary}");
            assert!(!summary.contains("preserved"), "{summary}");
        }
    }

    #[test]
    fn replaced_node_is_to_be_removed_and_not_restored() {
        let nodes = [node(1, true), node(2, false), node(3, true), replacement(4, 2)];
        let summary = assess(&nodes, &[shard(0, Some(1))], Vec::new(), Vec::new()).summary;
        assert!(summary.contains("`everdesk admin remove n2`") && !summary.contains("Restore"), "{summary}");
    }

    fn assess_up(nodes: u32, shard: ShardView) -> HealthAssessment {
        assess(&(1..=nodes).map(|id| node(id, true)).collect::<Vec<_>>(), &[shard], Vec::new(), Vec::new())
    }

    #[test]
    fn rebuilding_voter_makes_the_other_two_required() {
        let mut copying = shard(1, Some(1));
        let copy = CopyView {
            sent_bytes: 12_000_000_000,
            total_bytes: 58_000_000_000,
            remaining_s: Some(1_390),
            blocked: None,
        };
        (copying.replicas[2].caught_up, copying.replicas[2].copy) = (false, Some(copy));
        let verdict = assess_up(3, copying);
        assert_eq!((verdict.state, verdict.nodes_required), (Health::Degraded, vec![NodeId(1), NodeId(2)]));
        let end = "n3: copying g1: 12.0 of 58.0 GB, about 24 min left. Do not stop n1 or n2.";
        assert!(verdict.summary.ends_with(end), "{}", verdict.summary);
    }

    #[test]
    fn nodes_that_are_starting_do_not_count_as_serving() {
        let starting = |id| NodeView { is_starting: true, ..node(id, true) };
        let verdict = assess(&[node(1, true), starting(2), starting(3)], &[shard(1, Some(1))], Vec::new(), Vec::new());
        assert_eq!((verdict.state, verdict.nodes_required), (Health::Degraded, vec![NodeId(1)]));
        assert!(verdict.summary.starts_with("1 of 3 nodes are serving"), "{}", verdict.summary);
    }

    #[test]
    fn a_lost_replica_and_its_replacement_are_reported_once() {
        let mut replacing = shard(1, Some(1));
        replacing.replicas[2].caught_up = false;
        replacing.replicas.push(ReplicaView::new(ReplicaId(4), NodeId(3), Some(false)));
        assert_eq!(assess_up(3, replacing).warnings[0], "n3: catching up on g1");
    }

    #[test]
    fn lagging_learner_degrades_health_but_makes_no_node_required() {
        let mut joining = shard(1, Some(1));
        joining.replicas.push(ReplicaView::new(ReplicaId(4), NodeId(4), Some(false)));
        let verdict = assess_up(4, joining);
        assert_eq!((verdict.state, verdict.nodes_required), (Health::Degraded, Vec::new()));
        assert_eq!(verdict.warnings, ["n4: catching up on g1"]);
    }

    #[test]
    fn three_nodes_are_healthy_only_once_all_three_are_voters() {
        let with = |voter_sets| assess_up(3, ShardView { voter_sets, ..shard(1, Some(1)) });
        assert_eq!(with(vec![[1].into()]).warnings, ["Do not stop n1"]);
        assert_eq!(with(vec![[1].into(), [1, 2, 3].into()]).state, Health::Degraded);
        assert_eq!(with(vec![[1, 2, 3].into()]).state, Health::Healthy);
    }

    #[test]
    fn a_majority_in_one_zone_is_a_warning_if_there_is_a_third_zone() {
        let in_zones = |zones: &[&str]| {
            let nodes: Vec<NodeView> =
                (1..).zip(zones).map(|(id, zone)| NodeView { zone: (*zone).to_owned(), ..node(id, true) }).collect();
            let verdict = assess(&nodes, &[shard(0, Some(1))], Vec::new(), Vec::new());
            (verdict.state, verdict.advice.len())
        };
        assert_eq!(in_zones(&["a", "a", "b", "c"]), (Health::Degraded, 0));
        assert_eq!(in_zones(&["a", "a", "b"]), (Health::Healthy, 1));
        assert_eq!([in_zones(&["a", "b", "c"]), in_zones(&["a", "a", "a"])], [(Health::Healthy, 0); 2]);
    }

    #[test]
    fn warnings_are_part_of_the_verdict() {
        let nodes = [node(1, true)];
        assert_eq!(assess(&nodes, &[shard(0, Some(1))], Vec::new(), Vec::new()).state, Health::Healthy);
        let verdict = assess(&nodes, &[shard(0, Some(1))], Vec::new(), vec!["n1: the clock is wrong".into()]);
        assert!(
            verdict.state == Health::Degraded && verdict.summary.ends_with("n1: the clock is wrong."),
            "{verdict:?}"
        );
    }

    #[test]
    fn dead_node_without_replicas_needs_removing_rather_than_restoring() {
        let nodes = [node(1, true), node(2, true), node(3, true), NodeView { dead: true, ..node(4, false) }];
        let summary = assess(&nodes, &[shard(0, Some(1))], Vec::new(), Vec::new()).summary;
        assert!(summary.contains("admin remove n4") && !summary.contains("Restore"), "{summary}");
    }
}
