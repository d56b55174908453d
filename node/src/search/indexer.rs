//! Keeps one index up to date from the applied state of its replica.
//! Invariant: the state is locked only for short slices, and a failure here is retried without holding up the shard.

use super::index::{Index, IndexError, Progress, Writer};
use super::schema::IndexedMessage;
use super::searchable::Searchable;
use crate::search::background_thread::{BackgroundThread, JobFailed};
use chat::HistoryRange;
use chat::limits::ERASE_EVENTS_MAX;
use cluster::shard::Shard;
use proto::ids::{ReplicaId, SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::peer::search::{SaidBy, SearchPosition};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Sessions that are looked up at a time when an index is built from histories.
const SESSIONS_AT_ONCE: usize = 16;
/// Events of a session that are read at a time while the state is locked, and their approximate bytes.
const HISTORY_EVENTS: usize = 64;
const HISTORY_BYTES: usize = 64 << 10;
/// Time between two commits while there are changes, and so the delay until a message can be found. It is longer on a loaded node.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
/// After this many events an index is committed without waiting for that time.
const COMMIT_EVENTS_MAX: u64 = 20_000;
/// Changes that are handed to the writer at a time.
const CHANGES_MAX: usize = 512;
/// A writer without work is closed after this time, because it holds threads.
const WRITER_IDLE: Duration = Duration::from_secs(30);
/// Deleted documents are removed from the files after this time.
const PURGE_AFTER: Duration = Duration::from_secs(600);
/// The base and the longest pause after a failure. The n-th failure in a row pauses 2^n times the base.
const RETRY_AFTER: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// Pause before the archive is asked again for events that it could not give.
const ARCHIVE_RETRY_AFTER: Duration = Duration::from_secs(10);
/// After this many failures in a row the index is deleted and rebuilt.
const FAILURES_MAX: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    /// There is more to do now.
    Busy,
    Idle,
}

/// Updates the index of one replica.
pub struct Follower {
    shard: Arc<Shard>,
    dir: PathBuf,
    /// The replica that the index must belong to; see `Payload::of`.
    of: String,
    aside: Arc<BackgroundThread>,
    searchable: Arc<Searchable>,
    open: Option<Open>,
    /// The index must be deleted before it is opened again.
    is_bad: bool,
    failures: u32,
    retry_at: Option<Instant>,
}

impl Follower {
    /// `aside`: the thread that writes the index.
    pub fn new(shard: Arc<Shard>, dir: PathBuf, of: String, aside: Arc<BackgroundThread>) -> Follower {
        let searchable = Arc::default();
        Follower { shard, dir, of, aside, searchable, open: None, is_bad: false, failures: 0, retry_at: None }
    }

    /// Replaces a follower that panicked, and deletes its index.
    pub fn after_panic(shard: Arc<Shard>, dir: PathBuf, of: String, aside: Arc<BackgroundThread>) -> Follower {
        let mut follower = Follower::new(shard, dir, of, aside);
        follower.failed(IndexError::Damaged("the indexer panicked while reading it".to_owned()), Instant::now());
        follower
    }

    pub fn replica(&self) -> ReplicaId {
        self.shard.group.replica
    }

    pub fn searchable(&self) -> Arc<Searchable> {
        self.searchable.clone()
    }

    /// Whether [`Follower::turn`] would do nothing. Reads no file, so async tasks may ask.
    pub fn is_idle(&self) -> bool {
        !self.searchable.is_harmed.load(Ordering::Acquire)
            && self.open.as_ref().is_some_and(|open| open.is_idle(self.shard.feed_head()))
    }

    /// Adds some of the new events to the index.
    pub fn turn(&mut self, now: Instant) -> Turn {
        if self.retry_at.is_some_and(|at| now < at) {
            return Turn::Idle;
        }
        match self.try_turn(now) {
            Ok(turn) => {
                (self.failures, self.retry_at) = (0, None);
                turn
            }
            Err(IndexError::ArchiveUnavailable) => {
                // The index itself is fine: it stays, and can be searched.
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
        self.is_bad |= matches!(error, IndexError::Damaged(_)) || self.failures >= FAILURES_MAX;
        self.retry_at = Some(now + pause);
        self.close();
    }

    fn close(&mut self) {
        self.open = None;
        *self.searchable.index.write() = None;
        self.searchable.known.store(0, Ordering::Release);
    }

    fn try_turn(&mut self, now: Instant) -> Result<Turn, IndexError> {
        if self.searchable.is_harmed.swap(false, Ordering::AcqRel) {
            return Err(IndexError::Damaged("a search failed to read it".to_owned()));
        }
        if self.is_bad {
            match std::fs::remove_dir_all(&self.dir) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(IndexError::Failed(error.to_string()));
                }
                _ => self.is_bad = false,
            }
            metrics::counter!("chat_search_rebuilds_total").increment(1);
            tracing::info!(shard = %self.shard.id, "rebuilding the search index");
        }
        let open = match &mut self.open {
            Some(open) => open,
            None => {
                let (index, progress) = Index::open(&self.dir, &self.of)?;
                let open = Open::new((index, progress), self.aside.clone(), &self.shard, now)?;
                *self.searchable.index.write() = Some(open.index.clone());
                self.open.insert(open)
            }
        };
        let turn = open.turn(&self.shard, now)?;
        self.searchable.head.store(open.head, Ordering::Release);
        self.searchable.known.store(open.known(), Ordering::Release);
        Ok(turn)
    }
}

/// The change that an event makes to the index.
enum Change {
    Put { said: IndexedMessage<'static>, again: bool },
    Remove { session: SessionId, seq: u64 },
    Forget { session: SessionId },
}

impl Change {
    fn write(&self, writer: &Writer) -> Result<(), IndexError> {
        match self {
            Change::Put { said, again } => return writer.put(said, *again),
            Change::Remove { session, seq } => writer.remove(*session, *seq),
            Change::Forget { session } => writer.remove_session(*session),
        }
        Ok(())
    }
}

/// An open index and its progress.
struct Open {
    index: Arc<Index>,
    aside: Arc<BackgroundThread>,
    writer: Option<Writer>,
    /// Changes that the writer has not got yet.
    changes: Vec<Change>,
    progress: Progress,
    /// The progress that searches see.
    found: Progress,
    head: u64,
    /// Events since the last commit.
    events: u64,
    /// Some of these events changed the index.
    is_changed: bool,
    committed_at: Instant,
    changed_at: Instant,
    /// Since when segments contain deleted documents.
    holds_gone_since: Option<Instant>,
    /// Searches can find what the shard had when the index was opened.
    has_caught_up: bool,
}

fn unreadable(error: chat::ApplyError) -> IndexError {
    match error {
        chat::ApplyError::Archived(_) => IndexError::ArchiveUnavailable,
        error => IndexError::Failed(error.to_string()),
    }
}

impl Open {
    fn new(
        (index, progress): (Index, Option<Progress>),
        aside: Arc<BackgroundThread>,
        shard: &Shard,
        now: Instant,
    ) -> Result<Open, IndexError> {
        let ends = shard.peek(|state, rows| state.feed_of_all(rows, 0, 0)).map_err(unreadable)?;
        let progress = match progress {
            Some(progress) => progress,
            None if ends.first == 1 => Progress::Feed { after: 0, again: 0 },
            None => Progress::Walk { after: None, from: ends.head, seen: ends.head },
        };
        let holds_gone_since = (!index.segments_to_purge()?.is_empty()).then_some(now);
        Ok(Open {
            index: Arc::new(index),
            aside,
            writer: None,
            changes: Vec::new(),
            progress,
            found: progress,
            head: ends.head,
            events: 0,
            is_changed: false,
            committed_at: now,
            changed_at: now,
            holds_gone_since,
            has_caught_up: false,
        })
    }

    /// The newest event that searches can find.
    fn known(&self) -> u64 {
        match self.found {
            Progress::Walk { .. } => 0,
            Progress::Feed { after, .. } => after,
        }
    }

    /// Whether searches find all events up to `head`, with no writer left to close and nothing to purge.
    fn is_idle(&self, head: u64) -> bool {
        let has_all = matches!(self.found, Progress::Feed { after, .. } if after == head) && self.head == head;
        has_all && self.has_caught_up && self.writer.is_none() && self.holds_gone_since.is_none()
    }

    fn turn(&mut self, shard: &Shard, now: Instant) -> Result<Turn, IndexError> {
        let (length, slice) = self.aside.pace.turn();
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
        let is_due = now.duration_since(self.committed_at) >= COMMIT_EVERY && self.aside.pace.may_commit(now);
        // People may search as soon as the node is up, so an index that has just caught up waits for no other one.
        let is_new = !is_behind && !self.has_caught_up;
        self.has_caught_up |= is_new;
        if self.is_changed && (is_due || is_new) || self.events >= COMMIT_EVENTS_MAX {
            self.commit(now)?;
        }
        self.purge(now)?;
        if self.writer.is_some() && !self.is_changed && now.duration_since(self.changed_at) >= WRITER_IDLE {
            let writer = self.writer.take();
            self.aside.run(|| writer.map_or(Ok(()), Writer::finish)).map_err(panicked)??;
        }
        Ok(if is_behind { Turn::Busy } else { Turn::Idle })
    }

    fn commit(&mut self, now: Instant) -> Result<(), IndexError> {
        let (progress, began) = (self.progress, Instant::now());
        self.with_writer(move |writer| writer.commit(progress))?;
        self.index.reload()?;
        self.aside.pace.committed(Instant::now(), began.elapsed());
        (self.found, self.events, self.is_changed, self.committed_at) = (progress, 0, false, now);
        if self.holds_gone_since.is_none() && !self.index.segments_to_purge()?.is_empty() {
            self.holds_gone_since = Some(now);
        }
        Ok(())
    }

    /// Removes recalled and erased texts from the files, too.
    fn purge(&mut self, now: Instant) -> Result<(), IndexError> {
        if self.holds_gone_since.is_none_or(|since| now.duration_since(since) < PURGE_AFTER) {
            return Ok(());
        }
        let segments = self.index.segments_to_purge()?;
        let failed = self.with_writer(move |writer| Ok(writer.purge(&segments).err()))?;
        if let Some(error) = failed {
            // One of the segments is being merged, which also removes the deleted documents.
            tracing::info!(%error, "postponed purging deleted documents from a search index");
        }
        self.index.reload()?;
        self.changed_at = now;
        self.holds_gone_since = (!self.index.segments_to_purge()?.is_empty()).then_some(now);
        Ok(())
    }

    /// Hands the collected changes to the writer.
    fn write(&mut self) -> Result<(), IndexError> {
        if self.changes.is_empty() {
            return Ok(());
        }
        let changes = std::mem::take(&mut self.changes);
        self.with_writer(move |writer| changes.iter().try_for_each(|change| change.write(writer)))
    }

    /// Runs `work` with the writer. If it fails, the writer and everything uncommitted are dropped, and the caller closes the index.
    fn with_writer<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Writer) -> Result<T, IndexError> + Send + 'static,
    ) -> Result<T, IndexError> {
        let (writer, index) = (self.writer.take(), self.index.clone());
        let worked = self.aside.run(move || {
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
            Progress::Walk { after, from, seen } => self.walk(shard, after, from, seen),
        };
        if read.is_err() {
            // The whole slice is read again, so its first part would be found twice.
            self.changes.truncate(before);
        }
        read
    }

    fn read_feed(&mut self, shard: &Shard, after: u64, again: u64, slice: usize) -> Result<bool, IndexError> {
        let serves = shard.serving().is_some();
        let page = shard.peek_in_place(|state, rows| state.feed_of_all(rows, after, slice)).map_err(unreadable)?;
        self.head = page.head;
        if after > page.head {
            // After a crash the replica may still have to apply its log. A leader that serves has applied it, so there the index is wrong.
            let is_ahead = serves && after > shard.feed_head();
            return if is_ahead { Err(IndexError::Damaged("it is ahead of the shard".to_owned())) } else { Ok(false) };
        }
        if after + 1 < page.first {
            return Err(IndexError::Damaged("the feed no longer has the events that it needs".to_owned()));
        }
        for found in &page.events {
            match &found.event {
                Some(event) => self.take(shard, found.site, found.session, event, found.number <= again)?,
                None => self.change(Change::Forget { session: found.session }),
            }
        }
        self.events += page.events.len() as u64;
        self.progress = Progress::Feed { after: page.next, again };
        Ok(page.next < page.head)
    }

    fn walk(&mut self, shard: &Shard, after: Option<u128>, from: u64, seen: u64) -> Result<bool, IndexError> {
        let found =
            shard.peek(|state, rows| state.find_sessions(rows, after.map(SessionId), SESSIONS_AT_ONCE, |_| true));
        let page = found.map_err(unreadable)?;
        for brief in &page.sessions {
            self.walk_session(shard, brief.site, brief.session)?;
        }
        self.head = shard.feed_head();
        // After a crash the shard may be at an earlier event than when the build began.
        let seen = seen.max(self.head);
        self.progress = match page.next {
            Some(next) => Progress::Walk { after: Some(next.0), from, seen },
            None => Progress::Feed { after: from.min(self.head), again: seen },
        };
        Ok(true)
    }

    fn walk_session(&mut self, shard: &Shard, site: SiteId, session: SessionId) -> Result<(), IndexError> {
        let mut seq = 0;
        loop {
            let range = HistoryRange::After(seq);
            let page =
                shard.peek_in_place(|state, rows| state.history(rows, session, range, HISTORY_EVENTS, HISTORY_BYTES));
            let Some(page) = page.map_err(unreadable)?.filter(|page| !page.events.is_empty()) else { return Ok(()) };
            for event in &page.events {
                self.take(shard, site, session, event, false)?;
                seq = event.seq;
            }
            self.events += page.events.len() as u64;
        }
    }

    /// Turns an event into a change of the index. `again`: the event may be in the index already.
    fn take(
        &mut self,
        shard: &Shard,
        site: SiteId,
        session: SessionId,
        event: &Event,
        again: bool,
    ) -> Result<(), IndexError> {
        let put = |place: SearchPosition, by, text: &str, again| {
            let said = IndexedMessage { site, place, text_seq: event.seq, by, text: text.to_owned().into() };
            Change::Put { said, again }
        };
        let place = SearchPosition { ts_ms: event.ts_ms, session, seq: event.seq };
        let change = match &event.body {
            // The message was recalled later.
            EventBody::Message { text, .. } if text.is_empty() => Change::Remove { session, seq: event.seq },
            EventBody::Message { from, text, .. } => put(place, by_of(*from), text, again),
            EventBody::Act { from, act: Act::Ask { text, .. }, .. } => put(place, by_of(*from), text, again),
            // The note was deleted later.
            EventBody::Act { act: Act::Note { text, .. }, .. } if text.is_empty() => return Ok(()),
            EventBody::Act { act: Act::Note { text, .. }, .. } => put(place, SaidBy::Note, text, again),
            EventBody::Private(private) => {
                // An edit or a deletion has rewritten the note itself.
                let seq = if let Act::Edit { seq, .. } | Act::Recall { seq } = private.act { seq } else { event.seq };
                let note = shard.peek_in_place(|state, rows| state.event(rows, session, seq)).map_err(unreadable)?;
                match note.as_deref().map(|note| (note.ts_ms, note.body.act())) {
                    Some((ts_ms, Some((_, Act::Note { text, .. })))) if !text.is_empty() => {
                        let (place, text) = (SearchPosition { ts_ms, session, seq }, text.clone().into());
                        let said = IndexedMessage { site, place, text_seq: seq, by: SaidBy::Note, text };
                        Change::Put { said, again: true }
                    }
                    _ => Change::Remove { session, seq },
                }
            }
            EventBody::Act { act: Act::Recall { seq }, .. } => Change::Remove { session, seq: *seq },
            EventBody::Act { from, act: Act::Edit { seq, text }, .. } => {
                let edited = shard.peek_in_place(|state, rows| state.event(rows, session, *seq)).map_err(unreadable)?;
                let is_kept =
                    |event: &Arc<Event>| matches!(&event.body, EventBody::Message { text, .. } if !text.is_empty());
                match edited.filter(is_kept).filter(|_| !text.is_empty()) {
                    Some(edited) => {
                        let place = SearchPosition { ts_ms: edited.ts_ms, session, seq: *seq };
                        put(place, by_of(*from), text, true)
                    }
                    None => Change::Remove { session, seq: *seq },
                }
            }
            EventBody::Gone => Change::Remove { session, seq: event.seq },
            // All events before this one were erased.
            EventBody::Erased { upto } if upto + 1 == event.seq => Change::Forget { session },
            EventBody::Erased { upto } => {
                for seq in upto.saturating_sub(ERASE_EVENTS_MAX as u64) + 1..=*upto {
                    self.change(Change::Remove { session, seq });
                }
                return Ok(());
            }
            EventBody::Act { .. }
            | EventBody::Assigned { .. }
            | EventBody::Delivery(_)
            | EventBody::BotRecord { .. }
            | EventBody::Closed { .. }
            | EventBody::Queued { .. } => {
                return Ok(());
            }
        };
        self.change(change);
        Ok(())
    }

    fn change(&mut self, change: Change) {
        (self.is_changed, self.changed_at) = (true, Instant::now());
        self.changes.push(change);
    }
}

fn panicked(_: JobFailed) -> IndexError {
    IndexError::Damaged("the indexer panicked while writing it".to_owned())
}

fn by_of(from: Party) -> SaidBy {
    match from {
        Party::Visitor => SaidBy::Visitor,
        Party::Agent(_) => SaidBy::Agent,
        Party::System | Party::Bot(_) => SaidBy::System,
    }
}
