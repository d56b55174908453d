//! Tests of when erased entries leave the logs. They run the rounds themselves, with a clock that is ahead.

use super::super::test_cluster::{SHARD, TestCluster};
use super::super::test_node::until;
use super::*;
use proto::ids::{NodeId, SessionId};
use proto::log::command::{Command, MetaCommand};
use proto::peer::ShardReply;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// The marks of erasures in the node's replica of the shard.
fn marks(cluster: &TestCluster, number: usize) -> Vec<ScrubMark> {
    let replica = cluster.group(number).map(|group| group.replica);
    let all = ScrubMark::list(cluster.node(number).engine()).unwrap();
    all.into_iter().filter(|mark| Some(mark.replica) == replica && mark.erasure.log_end > 0).collect()
}

/// Erases a session, waits for the marks of these nodes, and returns the index of the entry.
async fn erase(cluster: &TestCluster, forget: bool, numbers: &[usize]) -> Option<u64> {
    let (leader, group) = until("the shard has a leader", || cluster.leader(SHARD)).await;
    let (shard, before) = (cluster.node(leader).router.local(SHARD).unwrap(), group.core.applied_index());
    let reply = shard.propose_and_wait(&Command::Erase { session: SessionId(5), upto: 0, forget }).await;
    assert!(matches!(reply, ShardReply::Sent { .. }), "{reply:?}");
    let are_marked = || numbers.iter().all(|number| !marks(cluster, *number).is_empty()).then_some(());
    until("the erasure is marked", are_marked).await;
    Some(before + 1)
}

/// Runs a round as if this much time had passed. Returns whether the node has scrubbed everything.
async fn round(cluster: &TestCluster, number: usize, after_ms: u64) -> bool {
    for can_wait in [false, true] {
        cluster.node(number).scrub_round(crate::shard::now_ms() + after_ms, can_wait).await.unwrap();
    }
    marks(cluster, number).is_empty()
}

/// Repeats the round until the leader has reported that no member needs the entry.
async fn expect_scrub(cluster: &TestCluster, number: usize, after_ms: u64, index: Option<u64>) {
    let scrubbed = async {
        while !round(cluster, number, after_ms).await {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(STEP_TIMEOUT, scrubbed).await.expect("the erasure is scrubbed");
    assert!(cluster.group(number).unwrap().purged_index() >= index);
}

#[tokio::test(flavor = "multi_thread")]
async fn erasures_are_batched_and_purged_from_every_quiet_replica() {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(20).await;
    // A node that joined by a snapshot has a mark that is due at once.
    for number in 1..=3 {
        assert!(round(&cluster, number, 0).await);
    }
    for (forget, too_early_ms, due_ms) in [(true, 10 * MINUTE_MS, 20 * MINUTE_MS), (false, 11 * HOUR_MS, 12 * HOUR_MS)]
    {
        let index = erase(&cluster, forget, &[1, 2, 3]).await;
        for number in 1..=3 {
            assert!(!round(&cluster, number, too_early_ms).await);
            expect_scrub(&cluster, number, due_ms, index).await;
        }
    }
    cluster.write(20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_does_not_cut_off_a_member_that_is_down_briefly() {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(20).await;
    let generation = cluster.group(3).unwrap().core.table.generation();
    cluster.stop(3).await;
    cluster.write(20).await;
    let index = erase(&cluster, true, &[1, 2]).await;
    for number in [1, 2] {
        assert!(!round(&cluster, number, 23 * HOUR_MS).await);
    }
    cluster.run(3).await.unwrap();
    until("node 3 has the erasure", || marks(&cluster, 3).pop()).await;
    for number in 1..=3 {
        expect_scrub(&cluster, number, HOUR_MS, index).await;
    }
    assert_eq!(cluster.group(3).unwrap().core.table.generation(), generation);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_down_member_delays_an_erasure_by_a_day_even_across_restarts() {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(20).await;
    cluster.stop(3).await;
    cluster.write(20).await;
    let index = erase(&cluster, true, &[1, 2]).await;
    let before = marks(&cluster, 2);
    cluster.stop(2).await;
    cluster.run(2).await.unwrap();
    until("node 2 has its marks again", || (marks(&cluster, 2) == before).then_some(())).await;
    for number in [1, 2] {
        expect_scrub(&cluster, number, 24 * HOUR_MS, index).await;
    }
    cluster.run(3).await.unwrap();
    until("node 3 gets a copy", || cluster.group(3).filter(|group| Some(group.core.applied_index()) >= index)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn erasure_does_not_interrupt_a_snapshot_transfer() {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(100).await;
    cluster.nodes().for_each(|node| node.set_copy_rate(1));
    cluster.add().await;
    until("node 4 has the meta state", || cluster.node(4).has_caught_up().then_some(())).await;
    let command = MetaCommand::MoveReplica { replica: cluster.group(3).unwrap().replica, to: NodeId(4) };
    cluster.node(1).meta_propose(command, STEP_TIMEOUT).await;
    let copy = |all: &TestCluster| all.leader(SHARD)?.1.snapshots.progress(u64::from(all.group(4)?.replica.0));
    cluster.write_until("the copy runs", |all| copy(all).is_some_and(|copy| copy.total_bytes > 0)).await;
    let index = erase(&cluster, true, &[1, 2]).await;
    for number in [1, 2] {
        assert!(!round(&cluster, number, HOUR_MS).await);
    }
    cluster.nodes().for_each(|node| node.set_copy_rate(1 << 30));
    for number in [1, 2] {
        expect_scrub(&cluster, number, HOUR_MS, index).await;
    }
    assert_eq!(cluster.group(4).unwrap().core.table.generation(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn urgent_round_does_not_run_the_initial_scrub() {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(20).await;
    erase(&cluster, true, &[1]).await;
    cluster.node(1).mark_earlier_erasures().await.unwrap();
    let has_marks = |can_wait: bool| marks(&cluster, 1).iter().any(|mark| mark.erasure.can_wait == can_wait);
    let urgent_rounds = async {
        while has_marks(false) {
            cluster.node(1).scrub_round(crate::shard::now_ms() + 25 * HOUR_MS, false).await.unwrap();
        }
    };
    tokio::time::timeout(STEP_TIMEOUT, urgent_rounds).await.expect("the erasure is scrubbed");
    assert!(has_marks(true));
    expect_scrub(&cluster, 1, 25 * HOUR_MS, None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_scrub_starts_early_and_runs_at_full_speed() {
    let mut cluster = TestCluster::start(1).await;
    cluster.write(20).await;
    let index = erase(&cluster, true, &[1]).await;
    let (node, engine) = (cluster.node(1), cluster.machines[0].engine.clone());
    let pacing = || Pacing::new(Instant::now(), Compaction::default().scrub_every());
    node.scrub_if_due(&mut pacing(), crate::shard::now_ms(), false).await;
    assert!(!marks(&cluster, 1).is_empty(), "a small scrub waits for more erasures");

    engine.set_scrub_bytes(60 << 30);
    let early_rounds = async {
        loop {
            let mut paced = pacing();
            node.scrub_if_due(&mut paced, crate::shard::now_ms(), false).await;
            if marks(&cluster, 1).is_empty() {
                return paced;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let paced = tokio::time::timeout(STEP_TIMEOUT, early_rounds).await.expect("the erasure is scrubbed at once");
    assert!(cluster.group(1).unwrap().purged_index() >= index);
    assert!(!paced.allows_early(Instant::now()));
    assert!(engine.hurry_changes().ends_with(&[true, false]));
}

#[test]
fn a_scrub_pauses_while_compactions_are_behind() {
    let (stop, checks) = (CancellationToken::new(), std::cell::Cell::new(0));
    let pressure = || {
        checks.set(checks.get() + 1);
        if checks.get() < 3 { 0.01 } else { 0.0 }
    };
    assert_eq!((wait_for_compactions(pressure, &stop), checks.get()), (Ok(()), 3));
    stop.cancel();
    assert_eq!(wait_for_compactions(|| 1.0, &stop), Err(StorageError::Stopped));
}

#[test]
fn a_scrub_leaves_free_space_for_messages() {
    let fits =
        |free_bytes, bytes| check_space(Some(Disk { bytes: 1_000, free_bytes, reserved_bytes: 50 }), bytes).is_ok();
    assert!(fits(250, 200) && !fits(249, 200));
    assert!(fits(20, 10) && !fits(19, 10), "a small scrub may use half of an almost full disk's space");
}

#[test]
fn nodes_do_their_initial_scrubs_at_different_times() {
    let slots = |node| (0..64).map(move |position| rounds_earlier(NodeId(node), position));
    let all: BTreeSet<u64> = (1..=5).flat_map(slots).collect();
    assert_eq!(all, (0..30).collect::<BTreeSet<u64>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_is_overdue_after_an_hour() {
    let mut cluster = TestCluster::start(3).await;
    cluster.write(20).await;
    erase(&cluster, true, &[1]).await;
    let (mut pending, config, mut dropped) = (marks(&cluster, 1), Compaction::default(), None);
    pending.truncate(1);
    let at_ms = pending[0].erasure.at_ms;
    let mut overdue = |marks: &[ScrubMark], after_ms: u64| overdue_age(marks, &mut dropped, at_ms + after_ms, &config);
    assert_eq!(overdue(&pending, HOUR_MS), None);
    assert_eq!(overdue(&pending, 2 * HOUR_MS), Some(Duration::from_secs(7_200)));
    pending[0].erasure.can_wait = true;
    assert_eq!([12, 13].map(|hours| overdue(&pending, hours * HOUR_MS).is_some()), [false, true]);
    // A dropped replica counts from when it is first seen.
    pending[0].erasure = Erasure::default();
    assert_eq!([20, 22].map(|hours| overdue(&pending, hours * HOUR_MS).is_some()), [false, true]);
    assert_eq!(overdue(&[], 23 * HOUR_MS), None);
}
