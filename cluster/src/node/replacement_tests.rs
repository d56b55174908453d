//! Tests of nodes that join while a member is down.

use super::test_cluster::{SHARD, TestCluster};
use super::test_node::until;
use proto::ids::{META_SHARD, NodeId, ShardId};

/// The nodes with a vote in a group, according to node `number`.
fn voters(cluster: &TestCluster, number: usize, shard: ShardId) -> Vec<u32> {
    let Some(running) = cluster.node(number).running_of(shard) else { return Vec::new() };
    let (voters, members) = running.group.members();
    let mut nodes: Vec<u32> = voters.iter().map(|id| members[id].0).collect();
    nodes.sort_unstable();
    nodes
}

/// Stops node 3 of three, and starts node 4 at its address. The copy of the shard does not finish.
async fn stalled_replacement() -> TestCluster {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(100).await;
    let is_purged =
        |cluster: &TestCluster| (1..=2).all(|number| cluster.group(number).unwrap().purged_index().is_some());
    cluster.write_until("a new replica needs a copy", is_purged).await;
    cluster.stop(3).await;
    cluster.nodes().for_each(|node| node.set_copy_rate(1));
    cluster.add_at_address_of(3).await;
    until("node 4 votes in the meta group", || (voters(&cluster, 4, META_SHARD) == [1, 2, 4]).then_some(())).await;
    until("node 4 has a replica", || cluster.group(4)).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn replacement_that_restarts_midway_is_ready_only_as_a_voter() {
    let mut cluster = stalled_replacement().await;
    cluster.stop(4).await;
    cluster.run(4).await.unwrap();
    assert!(cluster.node(4).is_joining());
    cluster.nodes().for_each(|node| node.set_copy_rate(1 << 30));
    cluster.wait_caught_up(4).await;
    assert_eq!(voters(&cluster, 4, SHARD), [1, 2, 4]);

    // From now on, a member that is down does not delay a restart.
    cluster.stop(1).await;
    cluster.stop(4).await;
    cluster.run(4).await.unwrap();
    cluster.wait_caught_up(4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replacement_at_a_new_address_is_ready_only_as_a_voter() {
    let mut cluster = TestCluster::start(3).await;
    cluster.stop(3).await;
    cluster.write(100).await;
    cluster.add().await;
    cluster.wait_caught_up(4).await;
    for shard in [META_SHARD, SHARD] {
        assert_eq!(voters(&cluster, 4, shard), [1, 2, 4]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replacement_of_the_learner_of_two_nodes_becomes_ready() {
    let mut cluster = TestCluster::start(1).await;
    cluster.add().await;
    cluster.wait_caught_up(2).await;
    cluster.stop(2).await;
    cluster.add_at_address_of(2).await;
    cluster.wait_caught_up(3).await;
    assert_eq!(voters(&cluster, 3, SHARD), [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn member_with_a_recycled_address_returns_and_restores_the_quorum() {
    let mut cluster = stalled_replacement().await;
    // Node 3 does not know node 4, so it cannot follow this leader.
    cluster.stop(1).await;
    let (leader, _) = until("the meta group has a leader", || cluster.leader(META_SHARD)).await;
    if leader != 4 {
        // After a failed transfer, the rest of the test still holds.
        let _ = cluster.node(leader).transfer(META_SHARD, NodeId(4)).await;
    }
    assert_eq!(voters(&cluster, 2, SHARD), [1, 2, 3]);
    assert!(!cluster.node(4).has_caught_up());

    cluster.run(3).await.unwrap();
    let is_back = || cluster.node(3).with_meta(|state| state.nodes.len() == 4 && !state.nodes[&NodeId(3)].dead);
    until("node 3 is alive", || is_back()?.then_some(())).await;
    let group = until("node 3 has its replica", || cluster.group(3)).await;
    let goal = group.core.applied_index() + 50;
    cluster.write_until("nodes 2 and 3 commit", |_| group.core.applied_index() >= goal).await;
    assert_eq!(voters(&cluster, 3, SHARD), [1, 2, 3]);
}
