//! Tests the reads that a shard's next entry confirms.

use super::test_cluster::{SHARD, TestCluster};
use super::test_node::until;
use crate::shard::{Round, Shard};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Reports many small, overlapping entries, so that the node keeps its batch interval.
async fn keep_batch_interval(round: Arc<Round>) {
    let took = Duration::from_millis(3);
    loop {
        round.batch_interval.record(4, took, took);
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Reads while a write waits for the same entry. Returns whether the read was confirmed within `timeout`.
async fn read_beside_a_write(shard: &Arc<Shard>, number: u128, timeout: Duration) -> bool {
    let open = Command::OpenSession {
        session: SessionId(number),
        site: SiteId(1),
        visitor: VisitorId(number),
        token: [7; 32],
    };
    let _write = shard.propose_and_wait(&open);
    tokio::time::timeout(timeout, shard.read(|_, _| ())).await.is_ok_and(|read| read.is_ok())
}

#[tokio::test(flavor = "multi_thread")]
async fn entry_confirms_reads_only_with_a_quorum() {
    let mut cluster = TestCluster::start(3).await;
    let serving = || {
        let (number, _) = cluster.leader(SHARD)?;
        Some((number, cluster.node(number).router.local(SHARD).filter(|shard| shard.serving().is_some())?))
    };
    let (leader, shard) = until("the shard is served", serving).await;
    let round = cluster.node(leader).round.clone();
    let mut traffic = JoinSet::new();
    traffic.spawn(keep_batch_interval(round.clone()));
    until("the node has a batch interval", || round.batch_interval.wait()).await;
    assert!(read_beside_a_write(&shard, 1, Duration::from_secs(30)).await || shard.serving().is_none());

    for follower in (1..=3).filter(|number| *number != leader) {
        cluster.stop(follower).await;
    }
    assert!(!read_beside_a_write(&shard, 2, Duration::from_millis(300)).await);
}
