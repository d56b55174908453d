//! Tests of starting replicas, on a cluster of one node.

use crate::config::Compaction;
use crate::node::StartError;
use crate::node::test_node::start_alone;
use proto::ids::META_SHARD;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_stops_starts_no_replica_again_and_ends_well() {
    let data = tempfile::tempdir().unwrap();
    let node = start_alone(data.path(), Compaction::default()).await;
    let replica = node.meta_group().unwrap().replica;
    node.stop().await;
    node.start_replica(replica, META_SHARD, false).await.unwrap();
    assert!(node.running().iter().all(|running| running.group.replica != replica));
    node.fail_replica_start(replica, META_SHARD, &StartError::Invalid("the log writer has stopped".into()));
    assert_eq!(*node.watch_end().borrow(), None);
}
