//! Batches the work of a busy shard's followers wherever that does not delay a message (ADR 0035).
//! A follower is spare if the quorum did not need it: the leader had already applied the entries that it last
//! confirmed. A spare follower gets one append per raft tick, with all new entries. Every follower learns of commits
//! once per tick, and applies them in one batch.
//! Invariant: this only delays what raft sends, and never holds an entry past the next tick. Raft alone decides what is
//! committed.

use super::timers::{GRID, next_multiple};
use super::types::{LogId, TypeConfig};
use futures_util::{Stream, StreamExt, stream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

type Append = openraft::raft::AppendEntriesRequest<TypeConfig>;

/// After this many entries, spare followers do not wait for the tick. With a larger lag they could not take over the
/// leadership.
const HELD_ENTRIES_MAX: u64 = 32;

/// The leader's state that all followers of one group share.
pub struct Followers {
    /// Reads the index of the last entry that the leader has applied.
    applied: Box<dyn Fn() -> u64 + Send + Sync>,
    /// The highest index that any follower has stored.
    stored: AtomicU64,
    flush: Notify,
}

impl Followers {
    pub fn new(applied: impl Fn() -> u64 + Send + Sync + 'static) -> Arc<Followers> {
        Arc::new(Followers { applied: Box::new(applied), stored: AtomicU64::new(0), flush: Notify::new() })
    }

    /// Immediately sends the entries that are held back for spare followers.
    pub fn flush(&self) {
        self.flush.notify_waiters();
    }
}

/// One follower, for the lifetime of a stream of appends to it. A new follower is not spare.
#[derive(Clone)]
pub struct Follower {
    all: Arc<Followers>,
    is_spare: watch::Sender<bool>,
}

/// Tracks what has been sent to a follower.
#[derive(Default)]
struct Sent {
    /// The last commit that was announced, and the tick after that announcement.
    commit: Option<(Option<LogId>, Instant)>,
    /// The tick after the last append; `None` while the follower is catching up.
    hold_until: Option<Instant>,
}

impl Follower {
    pub fn new(all: Arc<Followers>) -> Follower {
        Follower { all, is_spare: watch::Sender::new(false) }
    }

    /// Forwards each append when it is due. openraft builds an append when the stream is polled, so a later one has
    /// more entries.
    pub fn pace(self, appends: impl Stream<Item = Append> + Unpin) -> impl Stream<Item = Append> {
        stream::unfold((self, appends, Sent::default()), |(follower, mut appends, mut sent)| async move {
            if let Some(tick) = sent.hold_until {
                follower.hold(tick).await;
            }
            let mut append = appends.next().await?;
            let tick = next_multiple(GRID);
            let is_up_to_date = append.entries.last().is_some_and(|last| Some(last.log_id) >= append.leader_commit);
            sent.hold_until = is_up_to_date.then_some(tick);
            match sent.commit {
                Some((announced, until)) if Instant::now() < until => append.leader_commit = announced,
                _ => sent.commit = Some((append.leader_commit, tick)),
            }
            Some((append, (follower, appends, sent)))
        })
    }

    /// Records that the follower has stored the entries up to `index`. Call this before raft gets the answer.
    pub async fn answered(&self, index: u64) {
        let by_others = self.all.stored.fetch_max(index, Ordering::Relaxed);
        if index / HELD_ENTRIES_MAX > by_others / HELD_ENTRIES_MAX {
            self.all.flush();
        }
        if by_others >= index && (self.all.applied)() < index {
            // Two answers arrived together. Let raft process the first one alone, which shows whether it needs the
            // second.
            tokio::task::yield_now().await;
        }
        let is_spare = index <= (self.all.applied)();
        self.is_spare.send_if_modified(|previous| std::mem::replace(previous, is_spare) != is_spare);
    }

    /// Waits until `tick`, but only while the follower is spare.
    async fn hold(&self, tick: Instant) {
        let mut is_spare = self.is_spare.subscribe();
        tokio::select! {
            biased;
            _ = is_spare.wait_for(|is_spare| !is_spare) => {}
            () = self.all.flush.notified() => {}
            () = tokio::time::sleep_until(tick) => {}
        }
    }
}

#[cfg(test)]
#[path = "spare_tests.rs"]
mod tests;
