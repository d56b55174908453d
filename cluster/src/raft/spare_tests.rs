//! Tests when appends are sent to a spare follower, which is one that the quorum does not need. The clock is paused.

use super::*;
use crate::raft::types::{Entry, log_id, vote};
use futures_util::FutureExt;
use futures_util::stream::BoxStream;
use proto::peer::{LogPoint, VoteRow};

/// A follower whose leader has applied the entries up to 10, and a stream of single-entry appends starting at 11.
/// `commit` maps an entry's index to the commit index.
fn follower(commit: fn(u64) -> u64) -> (Follower, BoxStream<'static, Append>) {
    let id = |index| log_id(LogPoint { term: 1, index });
    let appends = (11..).map(move |index| Append {
        vote: vote(&VoteRow { term: 1, replica: 1, committed: true }),
        prev_log_id: Some(id(index - 1)),
        entries: vec![Entry { log_id: id(index), payload: openraft::EntryPayload::Blank }],
        leader_commit: Some(id(commit(index))),
    });
    let follower = Follower::new(Followers::new(|| 10));
    (follower.clone(), follower.pace(stream::iter(appends)).boxed())
}

/// Counts the appends that are sent without waiting, up to 5.
fn count_ready(appends: &mut BoxStream<'static, Append>) -> usize {
    (0..5).take_while(|_| appends.next().now_or_never().is_some()).count()
}

#[tokio::test(start_paused = true)]
async fn spare_follower_gets_one_append_per_tick_until_it_is_needed() {
    let (follower, mut appends) = follower(|index| index - 1);
    follower.answered(10).await;
    assert_eq!(count_ready(&mut appends), 1);
    tokio::time::sleep(GRID).await;
    assert_eq!(count_ready(&mut appends), 1);
    follower.answered(12).await;
    assert_eq!(count_ready(&mut appends), 5);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_catches_up_is_not_held_back() {
    let (follower, mut appends) = follower(|_| 1_000);
    follower.answered(10).await;
    assert_eq!(count_ready(&mut appends), 5);
}

#[tokio::test(start_paused = true)]
async fn held_appends_are_sent_on_a_leader_transfer_or_when_the_lag_grows() {
    let (spare, mut appends) = follower(|index| index - 1);
    spare.answered(10).await;
    assert_eq!(count_ready(&mut appends), 1);
    spare.all.flush();
    assert_eq!(count_ready(&mut appends), 1);
    let other = Follower::new(spare.all.clone());
    other.answered(HELD_ENTRIES_MAX - 1).await;
    assert_eq!(count_ready(&mut appends), 0);
    other.answered(HELD_ENTRIES_MAX).await;
    assert_eq!(count_ready(&mut appends), 1);
}

#[tokio::test(start_paused = true)]
async fn second_follower_is_spare_only_if_the_first_made_a_quorum() {
    for (applied_after_first, is_spare) in [(11, true), (10, false)] {
        let applied = Arc::new(AtomicU64::new(10));
        let read = applied.clone();
        let all = Followers::new(move || read.load(Ordering::Relaxed));
        let (first, second) = (Follower::new(all.clone()), Follower::new(all));
        first.answered(11).await;
        tokio::join!(biased; second.answered(11), async { applied.store(applied_after_first, Ordering::Relaxed) });
        assert_eq!((*first.is_spare.borrow(), *second.is_spare.borrow()), (false, is_spare));
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_learns_of_commits_once_per_tick() {
    let (_follower, appends) = follower(|index| index - 1);
    let mut commits = appends.map(|append| append.leader_commit.unwrap().index);
    assert_eq!(commits.by_ref().take(3).collect::<Vec<_>>().await, [10, 10, 10]);
    tokio::time::sleep(GRID).await;
    assert_eq!(commits.take(2).collect::<Vec<_>>().await, [13, 13]);
}
