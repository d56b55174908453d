//! Keeps one index up to date from the applied state of its replica.
//! Invariant: the state is locked only for short slices, and a failure here is retried without holding up the shard.
//! The events of a session are indexed in order, so its newest indexed text shows where to continue.

mod commits;
mod erasures;

use super::changes::{push_changes, unreadable};
use super::index::{Change, Index, IndexError, Progress, Writer};
use super::searchable::SearchableIndex;
use crate::background_thread::{BackgroundThread, JobFailed};
#[expect(clippy::disallowed_types, reason = "indexing")]
use chat::UnguardedReads;
use chat::limits::FEED_ENTRIES_RETAINED;
use chat::{HistoryRange, SessionSummary, SessionsPage};
use cluster::shard::Shard;
use proto::ids::{ReplicaId, SessionId};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// The number of sessions that are looked up at a time when an index is built from histories.
const SESSION_BATCH_SIZE: usize = 16;
/// The maximum number of sessions whose position in the index is cached.
const POSITIONS_MAX: usize = 4_096;
/// The number and approximate size of the events of a session that are read while the state is locked.
const HISTORY_EVENTS: usize = 64;
const HISTORY_BYTES: usize = 64 << 10;
/// After this many events an index is committed without waiting for the commit interval.
const COMMIT_EVENTS_MAX: u64 = 20_000;
/// The number of changes that are passed to the writer at a time.
const CHANGES_MAX: usize = 512;
/// A writer without work is closed after this time, because it holds threads.
const WRITER_IDLE: Duration = Duration::from_secs(30);
/// The base and the longest pause after a failure. The n-th failure in a row pauses 2^n times the base.
const RETRY_AFTER: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// The delay before events are requested again from an unavailable archive.
const ARCHIVE_RETRY_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    /// There is more to do now.
    Busy,
    Idle,
}

/// Updates the index of one replica.
pub struct ReplicaIndexer {
    shard: Arc<Shard>,
    dir: PathBuf,
    /// The replica that the index must belong to; see `Payload::of`.
    of: String,
    worker: Arc<BackgroundThread>,
    searchable: Arc<SearchableIndex>,
    open: Option<OpenIndex>,
    /// The index must be deleted before it is opened again.
    needs_rebuild: bool,
    failures: u32,
    retry_at: Option<Instant>,
    /// An index that is more events behind than this catches up from the histories.
    pub(super) feed_lag_max: u64,
    /// Deleted documents are removed from the files after this time.
    pub(super) purge_after: Duration,
}

impl ReplicaIndexer {
    /// `worker` is the thread that writes the index.
    pub fn new(shard: Arc<Shard>, dir: PathBuf, of: String, worker: Arc<BackgroundThread>) -> ReplicaIndexer {
        let searchable = Arc::default();
        ReplicaIndexer {
            shard,
            dir,
            of,
            worker,
            searchable,
            open: None,
            needs_rebuild: false,
            failures: 0,
            retry_at: None,
            feed_lag_max: FEED_ENTRIES_RETAINED,
            purge_after: Duration::from_secs(600),
        }
    }

    /// Replaces an indexer that panicked, and deletes its index.
    pub fn after_panic(shard: Arc<Shard>, dir: PathBuf, of: String, worker: Arc<BackgroundThread>) -> ReplicaIndexer {
        let mut indexer = ReplicaIndexer::new(shard, dir, of, worker);
        indexer.failed(IndexError::Damaged("the indexer panicked while reading it".to_owned()), Instant::now());
        indexer
    }

    pub fn replica(&self) -> ReplicaId {
        self.shard.group.replica
    }

    pub fn searchable(&self) -> Arc<SearchableIndex> {
        self.searchable.clone()
    }

    /// Whether the index is open, no search waits for it and no purge is due, so that an overloaded node may skip its
    /// turn.
    pub fn can_wait(&self, now: Instant) -> bool {
        !self.searchable.is_commit_requested()
            && self.open.as_ref().is_some_and(|open| {
                !open.is_purge_due(now, self.purge_after) && !open.is_erasure_check_due(now, self.purge_after)
            })
    }

    /// Whether [`ReplicaIndexer::turn`] would do nothing. It reads no file, so async tasks may call it.
    pub fn is_idle(&self) -> bool {
        !self.searchable.is_damaged.load(Ordering::Acquire)
            && self.open.as_ref().is_some_and(|open| open.is_idle(self.shard.feed_head()))
    }

    /// Adds some of the new events to the index.
    pub fn turn(&mut self, now: Instant) -> Turn {
        if self.retry_at.is_some_and(|at| now < at) {
            return Turn::Idle;
        }
        match self.try_turn(now) {
            Ok(turn) => {
                self.retry_at = None;
                // Changes that are only in memory do not show that the disk works again.
                if self.open.as_ref().is_some_and(|open| !open.is_changed) {
                    self.failures = 0;
                }
                turn
            }
            Err(IndexError::ArchiveUnavailable) => {
                // The index itself is intact, so it stays open and searchable.
                self.retry_at = Some(now + ARCHIVE_RETRY_AFTER);
                Turn::Idle
            }
            Err(error) => {
                self.failed(error, now);
                Turn::Idle
            }
        }
    }

    fn failed(&mut self, error: IndexError, now: Instant) {
        self.failures += 1;
        let pause = RETRY_AFTER.0.saturating_mul(1 << self.failures.min(16)).min(RETRY_AFTER.1);
        metrics::counter!("chat_search_errors_total").increment(1);
        tracing::warn!(shard = %self.shard.id, %error, pause_ms = pause.as_millis() as u64, "search indexing is paused after an error");
        self.retry_at = Some(now + pause);
        // The retry reopens the index and verifies its checksums. Until then, searches use the last commit.
        self.open = None;
        if matches!(error, IndexError::Damaged(_)) {
            self.needs_rebuild = true;
            *self.searchable.index.write() = None;
            self.searchable.known.store(0, Ordering::Release);
        }
        self.searchable.is_built.store(false, Ordering::Release);
        self.searchable.set_deferred(false);
    }

    fn try_turn(&mut self, now: Instant) -> Result<Turn, IndexError> {
        if self.searchable.is_damaged.swap(false, Ordering::AcqRel) {
            return Err(IndexError::Damaged("a search failed to read it".to_owned()));
        }
        if self.needs_rebuild {
            match std::fs::remove_dir_all(&self.dir) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(IndexError::Failed(error.to_string()));
                }
                _ => self.needs_rebuild = false,
            }
            metrics::counter!("chat_search_rebuilds_total").increment(1);
            tracing::info!(shard = %self.shard.id, "rebuilding the search index");
        }
        let open = match &mut self.open {
            Some(open) => open,
            None => {
                let (index, progress) = Index::open(&self.dir, &self.of)?;
                let open = OpenIndex::new((index, progress), self.worker.clone(), &self.shard, self.feed_lag_max, now)?;
                *self.searchable.index.write() = Some(open.index.clone());
                self.open.insert(open)
            }
        };
        open.check_erasures(&self.shard, now, self.purge_after)?;
        // Do not defer commits before the index is built, because it counts as built only once searches find nearly
        // everything.
        let may_defer = self.searchable.is_built.load(Ordering::Acquire) && !self.searchable.is_commit_requested();
        let turn = open.turn(&self.shard, now, self.purge_after, may_defer);
        if open.is_deferred && matches!(turn, Err(IndexError::ArchiveUnavailable)) {
            // Commit here, because every turn fails before its own commit while the archive is unavailable.
            open.commit_changes(now)?;
        }
        self.searchable.head.store(open.head, Ordering::Release);
        self.searchable.known.store(open.known(), Ordering::Release);
        self.searchable.set_deferred(open.is_deferred);
        turn
    }
}

/// An open index and its progress.
struct OpenIndex {
    index: Arc<Index>,
    worker: Arc<BackgroundThread>,
    writer: Option<Writer>,
    /// Changes that have not been passed to the writer yet.
    changes: Vec<Change>,
    progress: Progress,
    /// The progress that searches see.
    found: Progress,
    head: u64,
    /// Events since the last commit.
    events: u64,
    /// Some of these events changed the index.
    is_changed: bool,
    /// The commit of these changes is due, and waits for a search.
    is_deferred: bool,
    committed_at: Instant,
    changed_at: Instant,
    /// Since when segments contain deleted documents.
    has_deletions_since: Option<Instant>,
    /// The time of the last check for erasures, and the feed's head at that time.
    checked: (Instant, u64),
    /// True once searches can find everything that the shard had when the index was opened.
    has_caught_up: bool,
    /// See `ReplicaIndexer::feed_lag_max`.
    feed_lag_max: u64,
    /// True after logging that the index is far behind, until it has caught up.
    is_far_behind: bool,
    /// The sessions of the walk's current page that are not completely read.
    unread: Option<SessionsPage>,
    /// For sessions that were looked up: the seq up to which their events need no indexing.
    positions: BTreeMap<SessionId, u64>,
}

impl OpenIndex {
    fn new(
        (index, progress): (Index, Option<Progress>),
        worker: Arc<BackgroundThread>,
        shard: &Shard,
        feed_lag_max: u64,
        now: Instant,
    ) -> Result<OpenIndex, IndexError> {
        let ends = shard.peek(|state, rows| state.feed_for_all_sites(rows, 0, 0)).map_err(unreadable)?;
        let progress = match progress {
            Some(progress) => progress,
            None if ends.first == 1 => Progress::Feed { after: 0, again: 0 },
            None => Progress::Walk { after: None, from: ends.head, seen: ends.head, known: 0 },
        };
        let has_deletions_since = (!index.segments_to_purge()?.is_empty()).then_some(now);
        Ok(OpenIndex {
            index: Arc::new(index),
            worker,
            writer: None,
            changes: Vec::new(),
            progress,
            found: progress,
            head: ends.head,
            events: 0,
            is_changed: false,
            is_deferred: false,
            committed_at: now,
            changed_at: now,
            has_deletions_since,
            checked: (now, ends.head),
            has_caught_up: false,
            feed_lag_max,
            is_far_behind: false,
            unread: None,
            positions: BTreeMap::new(),
        })
    }

    /// The newest event that searches can find. During a walk it is an estimate, which stays below the head.
    fn known(&self) -> u64 {
        match self.found {
            Progress::Walk { known, from, .. } => known.min(from.saturating_sub(1)),
            Progress::Feed { after, .. } => after,
        }
    }

    /// Whether searches find all events up to `head`, with no writer left to close and nothing to purge.
    fn is_idle(&self, head: u64) -> bool {
        let has_all = matches!(self.found, Progress::Feed { after, .. } if after == head) && self.head == head;
        has_all && self.has_caught_up && self.writer.is_none() && self.has_deletions_since.is_none()
    }

    fn turn(
        &mut self,
        shard: &Shard,
        now: Instant,
        purge_after: Duration,
        may_defer: bool,
    ) -> Result<Turn, IndexError> {
        let (length, slice) = self.worker.pace.turn();
        let is_behind = loop {
            let is_behind = self.step(shard, slice)?;
            if self.changes.len() >= CHANGES_MAX {
                self.write()?;
            }
            if !is_behind || now.elapsed() >= length || self.events >= COMMIT_EVENTS_MAX {
                break is_behind;
            }
        };
        self.write()?;
        if !self.is_changed {
            self.found = self.progress;
        }
        // People may search as soon as the node is up, so an index that has just caught up is committed at once.
        let just_caught_up = !is_behind && !self.has_caught_up;
        self.has_caught_up |= just_caught_up;
        if self.is_changed && just_caught_up || self.events >= COMMIT_EVENTS_MAX {
            self.commit(now)?;
        }
        self.commit_if_due(now, purge_after, may_defer)?;
        if just_caught_up && std::mem::take(&mut self.is_far_behind) {
            tracing::info!(shard = %shard.id, "the search index has caught up");
        }
        self.purge(now, purge_after)?;
        if self.writer.is_some() && !self.is_changed && now.duration_since(self.changed_at) >= WRITER_IDLE {
            let writer = self.writer.take();
            self.worker.run(|| writer.map_or(Ok(()), Writer::finish)).map_err(panicked)??;
        }
        Ok(if is_behind { Turn::Busy } else { Turn::Idle })
    }

    /// Hands the collected changes to the writer.
    fn write(&mut self) -> Result<(), IndexError> {
        if self.changes.is_empty() {
            return Ok(());
        }
        let changes = std::mem::take(&mut self.changes);
        self.with_writer(move |writer| writer.apply(&changes))
    }

    /// Runs `work` with the writer. If it fails, the writer and everything uncommitted are dropped, and the caller
    /// reopens the index.
    fn with_writer<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Writer) -> Result<T, IndexError> + Send + 'static,
    ) -> Result<T, IndexError> {
        let (writer, index) = (self.writer.take(), self.index.clone());
        let worked = self.worker.run(move || {
            let mut writer = writer.map_or_else(|| index.writer(), Ok)?;
            work(&mut writer).map(|done| (writer, done))
        });
        let (writer, done) = worked.map_err(panicked)??;
        self.writer = Some(writer);
        Ok(done)
    }

    /// Reads one slice. Returns whether there is more.
    fn step(&mut self, shard: &Shard, slice: usize) -> Result<bool, IndexError> {
        let before = self.changes.len();
        let read = match self.progress {
            Progress::Feed { after, again } => self.read_feed(shard, after, again, slice),
            Progress::Walk { after, from, seen, known } => self.walk(shard, after, from, seen, known),
        };
        if read.is_err() {
            // The whole slice is read again, so its first part would be found twice.
            self.changes.truncate(before);
        } else if self.changes.len() > before {
            (self.is_changed, self.changed_at) = (true, Instant::now());
        }
        read
    }

    fn read_feed(&mut self, shard: &Shard, after: u64, again: u64, slice: usize) -> Result<bool, IndexError> {
        let is_serving = shard.serving().is_some();
        let page =
            shard.peek_blocking(|state, rows| state.feed_with_imports(rows, after, slice)).map_err(unreadable)?;
        self.head = page.head;
        if after > page.head {
            // After a crash the replica may still have to apply its log. A serving leader has applied it, so in that
            // case the index is wrong.
            let is_ahead = is_serving && after > shard.feed_head();
            return if is_ahead { Err(IndexError::Damaged("it is ahead of the shard".to_owned())) } else { Ok(false) };
        }
        let behind = page.head - after;
        if behind > self.feed_lag_max {
            if !std::mem::replace(&mut self.is_far_behind, true) {
                tracing::info!(shard = %shard.id, behind, "the search index is behind and catches up from the stored conversations");
            }
            self.has_caught_up = false;
            return self.switch_to(Progress::Walk {
                after: None,
                from: page.head,
                seen: page.head.max(again),
                known: after,
            });
        }
        for found in &page.events {
            if found.number <= again && found.seq <= self.position(found.session)? {
                continue;
            }
            match &found.event {
                Some(event) => push_changes(&mut self.changes, shard, found.site, found.session, event)?,
                None => self.changes.push(Change::RemoveSession { session: found.session }),
            }
        }
        self.events += page.events.len() as u64;
        self.progress = Progress::Feed { after: page.next, again };
        Ok(page.next < page.head)
    }

    /// Reads one slice of the histories, and skips events that are already indexed.
    fn walk(
        &mut self,
        shard: &Shard,
        mut after: Option<u128>,
        from: u64,
        seen: u64,
        mut known: u64,
    ) -> Result<bool, IndexError> {
        let page = match &mut self.unread {
            Some(page) => page,
            None => {
                let found = shard
                    .peek(|state, rows| state.find_sessions(rows, after.map(SessionId), SESSION_BATCH_SIZE, |_| true));
                self.unread.insert(found.map_err(unreadable)?)
            }
        };
        let (next, summary) = (page.next, page.sessions.last().copied());
        if let Some(summary) = &summary {
            known += self.walk_session(shard, summary)?;
        }
        self.head = shard.feed_head();
        // After a crash the shard may be at an earlier event than when the walk began.
        let seen = seen.max(self.head);
        if summary.is_none() {
            self.unread = None;
            let Some(next) = next else {
                return self.switch_to(Progress::Feed { after: from.min(self.head), again: seen });
            };
            after = Some(next.0);
        }
        self.progress = Progress::Walk { after, from, seen, known };
        Ok(true)
    }

    /// Reads the next events of the last unread session, and returns their number.
    fn walk_session(&mut self, shard: &Shard, summary: &SessionSummary) -> Result<u64, IndexError> {
        let (session, seq) = (summary.session, self.position(summary.session)?);
        let mut events = Vec::new();
        // Later events are left to the feed, so that a busy session cannot hold up the walk.
        if seq < summary.head {
            let range = HistoryRange::After(seq);
            let page =
                shard.peek_blocking(|state, rows| state.history(rows, session, range, HISTORY_EVENTS, HISTORY_BYTES));
            events = page.map_err(unreadable)?.map(|page| page.events).unwrap_or_default();
        }
        for event in &events {
            push_changes(&mut self.changes, shard, summary.site, session, event)?;
        }
        if let Some(last) = events.last() {
            self.positions.insert(session, last.seq);
        } else if let Some(page) = &mut self.unread {
            page.sessions.pop();
        }
        self.events += events.len() as u64;
        Ok(events.len() as u64)
    }

    /// Switches between the feed and the histories. It commits, because `position` sees only committed documents.
    fn switch_to(&mut self, progress: Progress) -> Result<bool, IndexError> {
        self.progress = progress;
        self.positions.clear();
        self.write()?;
        self.commit(Instant::now())?;
        Ok(true)
    }

    fn position(&mut self, session: SessionId) -> Result<u64, IndexError> {
        if let Some(seq) = self.positions.get(&session) {
            return Ok(*seq);
        }
        if self.positions.len() >= POSITIONS_MAX {
            self.positions.clear();
        }
        let seq = self.index.last_text_seq(session)?;
        self.positions.insert(session, seq);
        Ok(seq)
    }
}

fn panicked(_: JobFailed) -> IndexError {
    IndexError::Damaged("the indexer panicked while writing it".to_owned())
}
