//! Tests of starting replicas, on a cluster of one node.

use crate::config::Compaction;
use crate::node::test_cluster::TestCluster;
use crate::node::test_node::{start_alone, until};
use crate::node::{PANIC_TEXT, StartError};
use crate::raft::Machine;
use proto::codec;
use proto::ids::{META_SHARD, ShardId};
use proto::log::command::{MetaBatch, MetaCommand};
use proto::peer::LogPoint;
use std::time::Duration;
use storage::{Batch, Durability, Family, LogOptions, Opened, RaftLog};

#[tokio::test(flavor = "multi_thread")]
async fn stopped_node_starts_no_replica_and_reports_no_failure() {
    let data = tempfile::tempdir().unwrap();
    let node = start_alone(data.path(), Compaction::default()).await;
    let replica = node.meta_group().unwrap().replica;
    node.stop().await;
    node.start_replica(replica, META_SHARD, false).await.unwrap();
    assert!(node.running().iter().all(|running| running.group.replica != replica));
    node.fail_replica_start(replica, META_SHARD, &StartError::Invalid("the log writer has stopped".into()));
    assert_eq!(*node.watch_shutdown().borrow(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_meta_state_does_not_recreate_a_deleted_replica() {
    let data = tempfile::tempdir().unwrap();
    let compaction = Compaction { checkpoint_every: Duration::from_secs(3600), ..Compaction::default() };
    let node = start_alone(data.path(), compaction).await;
    let serving = || node.running_of(ShardId(1)).filter(|running| running.group.leadership().serving);
    let replica = until("the shard is served", serving).await.group.replica;
    let (meta, machine) = (node.meta_group().unwrap(), node.meta.read().clone().unwrap());
    meta.core.checkpoint().unwrap();
    meta.raft.shutdown().await.unwrap();

    let retire = MetaBatch { now_ms: 1, commands: vec![MetaCommand::RetireReplica { replica }] };
    machine.apply(LogPoint { term: 1, index: 0 }, &codec::encode(&retire).into(), false).unwrap();
    until("the replica is deleted", || (!node.writer.watermarks().contains(replica)).then_some(())).await;

    // A retired replica that is on the disk but does not run, as after a restart, is deleted too.
    let (mut unmark, id) = (Batch::new(), replica.0.to_be_bytes());
    unmark.delete_range(Family::Meta, &id, &[&id[..], &[u8::MAX]].concat());
    node.engine.write(unmark, Durability::Synced).unwrap();
    let opened = RaftLog::open(node.engine.clone(), node.writer.clone(), replica, LogOptions::default());
    assert!(matches!(opened, Ok(Opened::Intact(_))));
    until("the replica is deleted again", || (!node.writer.watermarks().contains(replica)).then_some(())).await;

    // The database loses the mark of the deleted replica, and the meta state returns to the checkpoint.
    let mut loss = Batch::new();
    loss.delete_range(Family::Meta, &[], &[u8::MAX]);
    node.engine.write(loss, Durability::Synced).unwrap();
    machine.reload().unwrap();
    assert!(machine.with(|state| state.replicas[&replica].founder && !state.replicas[&replica].retired));

    node.sync_replicas().await;
    assert!(node.running_of(ShardId(1)).is_none());
    assert!(!node.writer.watermarks().contains(replica));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retirement_keeps_a_replica_that_has_halted_as_diverged() {
    // With one node, no report of another replica can show the divergence again.
    let cluster = TestCluster::start(1).await;
    let (node, group) = (cluster.node(1), cluster.group(1).unwrap());
    group.halt_as_diverged().await;
    node.stop_replica(group.replica).await;
    assert!(cluster.group(1).is_some() && node.writer.watermarks().contains(group.replica));
}

#[tokio::test(flavor = "multi_thread")]
async fn panic_in_any_raft_task_shuts_down_the_node() {
    for is_in_core in [true, false] {
        let cluster = TestCluster::start(1).await;
        let (node, raft) = (cluster.node(1), cluster.group(1).unwrap().raft.clone());
        if is_in_core {
            raft.external_request(|_| panic!("in the core")).await.unwrap();
        } else {
            raft.external_state_machine_request(|_| panic!("in the state machine")).await.unwrap();
        }
        assert_eq!(until("the node stops", || node.watch_shutdown().borrow().clone()).await, PANIC_TEXT);
    }
}
