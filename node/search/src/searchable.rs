//! The index of one replica as searches see it, with its progress. The indexer keeps it up to date.

use super::index::Index;
use parking_lot::RwLock;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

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
}

impl SearchableIndex {
    /// The index, if it can be searched, and the newest event in it.
    pub fn index(&self) -> Option<(Arc<Index>, u64)> {
        Some((self.index.read().clone()?, self.known.load(Ordering::Acquire)))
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
