//! The index of one replica as searches see it, with its progress. The indexer keeps it up to date.

use super::index::Index;
use parking_lot::RwLock;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// How long a search waits for a deferred commit. After that it uses the last commit, and reports how far that is
/// behind.
const COMMIT_WAIT: Duration = Duration::from_secs(1);

/// The state of an index's next commit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum NextCommit {
    #[default]
    NotDue,
    /// It is due, but no search needs it yet.
    Deferred,
    Requested,
}

/// The part of an index that searches use.
#[derive(Default)]
pub struct SearchableIndex {
    pub(super) index: RwLock<Option<Arc<Index>>>,
    /// The shard's newest event that the indexer has seen.
    pub(super) head: AtomicU64,
    /// The newest event that searches can find.
    pub(super) known: AtomicU64,
    /// The index has caught up since it was opened and its replica got its data.
    pub(super) is_built: AtomicBool,
    /// A search found the index damaged.
    pub(super) is_damaged: AtomicBool,
    next_commit: watch::Sender<NextCommit>,
}

impl SearchableIndex {
    /// The index, if it can be searched, and the newest event in it.
    pub fn index(&self) -> Option<(Arc<Index>, u64)> {
        Some((self.index.read().clone()?, self.known.load(Ordering::Acquire)))
    }

    /// If a commit was deferred, requests it, wakes the indexing task and waits for the commit.
    pub async fn refresh(&self, wake: &Notify) {
        if self.advance(NextCommit::Deferred, NextCommit::Requested) {
            wake.notify_one();
        }
        let mut next_commit = self.next_commit.subscribe();
        let _ = tokio::time::timeout(COMMIT_WAIT, next_commit.wait_for(|next| *next != NextCommit::Requested)).await;
    }

    pub fn is_commit_requested(&self) -> bool {
        *self.next_commit.borrow() == NextCommit::Requested
    }

    /// Records whether a commit is deferred. If none is, the waiting searches continue.
    pub fn set_deferred(&self, is_deferred: bool) {
        if is_deferred {
            self.advance(NextCommit::NotDue, NextCommit::Deferred);
        } else {
            self.next_commit.send_replace(NextCommit::NotDue);
        }
    }

    /// Changes the state only if it is `from`, and returns whether it was.
    fn advance(&self, from: NextCommit, to: NextCommit) -> bool {
        self.next_commit.send_if_modified(|next| {
            let is_from = *next == from;
            if is_from {
                *next = to;
            }
            is_from
        })
    }

    /// Reports that the index is damaged: it will be rebuilt.
    pub fn mark_damaged(&self) {
        self.is_damaged.store(true, Ordering::Release);
    }

    /// The number of the shard's newest event.
    pub fn head(&self) -> u64 {
        self.head.load(Ordering::Acquire)
    }

    /// The number of events that searches cannot find yet.
    pub fn behind(&self) -> u64 {
        self.head().saturating_sub(self.known.load(Ordering::Acquire))
    }
}
