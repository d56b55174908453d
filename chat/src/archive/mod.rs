//! Records which events of a session were moved to the archive, and which objects hold them. The node reads and writes
//! the objects.
//! Invariant: the archive holds the oldest events of a session without gaps. Applying a command never needs an object.

pub(crate) mod orphans;
pub(crate) mod read;
pub(crate) mod references;

use crate::apply::Shard;
use crate::archive::orphans::journal_object;
use crate::limits::{ARCHIVE_EVENTS_MAX, ARCHIVE_RANGES_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::log::event_log::event_bytes;
use crate::session::log::history::{self, HistoryRange};
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, ArchivedRow, Changes, Rows};
use crate::state::state_hash::Note;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Event, EventBody};
use proto::model::action::Act;
use proto::model::archive::{ArchiveChange, ArchivedRange};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// An archive object that a reader has loaded.
#[derive(Debug, Clone)]
pub enum Archived {
    Events(Arc<Vec<Arc<Event>>>),
    /// The object no longer exists. Its events are shown as erased.
    Lost,
}

/// The range of a session's events that can be archived: those after `after`, up to and including `upto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ArchivableRange {
    pub after: u64,
    pub upto: u64,
}

/// A page of archivable events, and its size in bytes.
pub type ArchivablePage = (Vec<Arc<Event>>, usize);

/// The archived events of one session.
#[derive(Default)]
pub(crate) struct ArchivedLog {
    row: ArchivedRow,
    dirty_state: DirtyState,
    /// The first seqs of archived blocks whose rows may still exist.
    stale_blocks: Vec<u64>,
    /// How many of those blocks the current checkpoint deletes.
    deleting: usize,
}

impl ArchivedLog {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId, head: u64) -> Result<ArchivedLog, ApplyError> {
        let Some(row) = rows::read::<ArchivedRow>(rows, "archived", &keys::archived(session))? else {
            return Ok(ArchivedLog::default());
        };
        if !is_well_formed(&row.ranges, 0) || row.ranges.last().is_some_and(|range| range.last > head) {
            return Err(rows::corrupt("archived", "its ranges do not match the session"));
        }
        Ok(ArchivedLog { row, ..ArchivedLog::default() })
    }

    /// The seq of the last archived event, or 0 if there is none.
    pub(crate) fn last(&self) -> u64 {
        self.row.ranges.last().map_or(0, |range| range.last)
    }

    /// The time of the last archived event in milliseconds since 1970, or 0 if there is none.
    pub(crate) fn last_ms(&self) -> u64 {
        self.row.ranges.last().and_then(|range| times(range).last()).map_or(0, |(_, ts_ms)| ts_ms)
    }

    pub(crate) fn ranges(&self) -> &[ArchivedRange] {
        &self.row.ranges
    }

    /// True if an object holds events after `seq`.
    pub(crate) fn holds_after(&self, seq: u64) -> bool {
        self.row.ranges.iter().any(|range| range.object.is_some() && range.last > seq)
    }

    fn at(&self, seq: u64) -> Option<&ArchivedRange> {
        let at = self.row.ranges.partition_point(|range| range.last < seq);
        self.row.ranges.get(at).filter(|range| range.first <= seq)
    }

    /// The time of the event at `seq` in milliseconds since 1970, if it is archived.
    pub(crate) fn time_of(&self, seq: u64) -> Option<u64> {
        times(self.at(seq)?).find(|(known, _)| *known == seq).map(|(_, ts_ms)| ts_ms)
    }

    /// True if the event at `seq` is a message that can be replied to.
    pub(crate) fn is_message(&self, seq: u64) -> bool {
        let Some(range) = self.at(seq).filter(|range| range.object.is_some()) else { return false };
        usize::try_from(seq - range.first).ok().and_then(|at| range.marks.get(at)).is_some_and(|mark| mark & 1 == 1)
    }

    /// Returns the events of the range that contains `seq`. Erased events need no object.
    pub(crate) fn events(&self, rows: &dyn Rows, seq: u64) -> Result<Arc<Vec<Arc<Event>>>, ApplyError> {
        let range = self.at(seq).ok_or_else(|| rows::corrupt("archived", "events below the head are missing"))?;
        match &range.object {
            None => Ok(placeholders(range)),
            Some(object) => match rows.archived(&object.name) {
                Some(Archived::Events(events)) => Ok(events),
                Some(Archived::Lost) => Ok(placeholders(range)),
                None => Err(ApplyError::Archived(Box::new(object.clone()))),
            },
        }
    }

    fn change(&mut self) -> &mut Vec<ArchivedRange> {
        self.dirty_state.touch();
        &mut self.row.ranges
    }

    /// Marks the rows of these blocks for deletion.
    pub(crate) fn delete_blocks(&mut self, blocks: impl IntoIterator<Item = u64>) {
        self.stale_blocks.extend(blocks);
        self.dirty_state.touch();
    }

    /// Call this before the blocks are saved.
    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            self.deleting = self.stale_blocks.len();
            out.extend(self.stale_blocks.iter().map(|first| (keys::block(session, *first), None)));
            rows::save(out, keys::archived(session), &self.row);
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        let deleted = std::mem::take(&mut self.deleting);
        if written {
            self.stale_blocks.drain(..deleted);
        }
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let range_bytes = |range: &ArchivedRange| {
            size_of::<ArchivedRange>()
                + 8 * range.marks.len()
                + 24 * range.files.len()
                + range.object.as_ref().map_or(0, |object| object.name.len())
        };
        self.row.ranges.iter().map(range_bytes).sum::<usize>() + 8 * self.stale_blocks.len()
    }
}

/// The seqs and times of a range's events.
fn times(range: &ArchivedRange) -> impl Iterator<Item = (u64, u64)> + '_ {
    let mut ts_ms = 0_u64;
    (range.first..).zip(&range.marks).map(move |(seq, mark)| {
        ts_ms = ts_ms.saturating_add(mark >> 1);
        (seq, ts_ms)
    })
}

/// Returns placeholders for the erased events of a range. Only their seqs and times remain.
fn placeholders(range: &ArchivedRange) -> Arc<Vec<Arc<Event>>> {
    Arc::new(times(range).map(|(seq, ts_ms)| Arc::new(Event { seq, ts_ms, body: EventBody::Gone })).collect())
}

/// True if the ranges follow event `after` without gaps, and have an entry in `marks` for each event.
fn is_well_formed(ranges: &[ArchivedRange], after: u64) -> bool {
    let mut next = after + 1;
    ranges.iter().all(|range| {
        let events = range.last.checked_sub(range.first).map(|more| more + 1);
        let is_next = range.first == next && events == Some(range.marks.len() as u64);
        next = range.last.saturating_add(1);
        is_next && range.last < u64::MAX && range.marks.len() <= ARCHIVE_EVENTS_MAX
    })
}

/// Builds the metadata that the log keeps for archived events. The caller adds `object`.
pub fn archived_range(events: &[Arc<Event>]) -> Option<ArchivedRange> {
    let (first, last) = (events.first()?.seq, events.last()?.seq);
    let mut before_ms = 0;
    let mark = |event: &Arc<Event>| {
        let since_ms = event.ts_ms.saturating_sub(before_ms);
        before_ms = event.ts_ms;
        since_ms << 1 | u64::from(is_message(&event.body))
    };
    let marks = events.iter().map(mark).collect();
    let event_files = |event: &Arc<Event>| files_of(&event.body).map(|file| (event.seq, file)).collect::<Vec<_>>();
    Some(ArchivedRange { first, last, object: None, marks, files: events.iter().flat_map(event_files).collect() })
}

/// True if the events include a message. Other events hold no text and are not worth an object.
pub fn is_worth_archiving(events: &[Arc<Event>]) -> bool {
    events.iter().any(|event| is_message(&event.body))
}

/// True if this is a message that was not recalled.
pub(crate) fn is_message(body: &EventBody) -> bool {
    match body {
        EventBody::Message { text, attachments, .. } => !text.is_empty() || !attachments.is_empty(),
        EventBody::Encrypted(encrypted) => !encrypted.envelope.note && !encrypted.envelope.data.is_empty(),
        EventBody::Act { act: Act::Ask { .. }, .. } => true,
        _ => false,
    }
}

/// The attachments of a message or a note.
pub(crate) fn files_of(body: &EventBody) -> impl Iterator<Item = AttachmentId> {
    body.attachments().iter().map(|attachment| attachment.id)
}

impl Session {
    /// Erases the next archived ranges up to `upto`. Returns the objects and files to delete, and the last erased seq.
    /// A range that `upto` covers only partly is erased entirely if `whole` is set. Otherwise it is kept, along with
    /// everything after it.
    pub(crate) fn erase_archived(&mut self, upto: u64, whole: bool) -> (Vec<String>, Vec<AttachmentId>, u64) {
        let should_erase =
            |range: &&ArchivedRange| range.object.is_none() || upto >= if whole { range.first } else { range.last };
        // Erase one object at a time, so that each command stays short and the search index is notified of each object.
        let mut taken = 0;
        let is_first = |range: &&ArchivedRange| {
            taken += usize::from(range.object.is_some());
            taken <= 1
        };
        let erasable: Vec<&ArchivedRange> =
            self.log.archived.ranges().iter().take_while(should_erase).take_while(is_first).collect();
        let last = erasable.last().map_or(0, |range| range.last);
        let (mut objects, mut files) = (Vec::new(), Vec::new());
        if erasable.iter().any(|range| range.object.is_some()) {
            for range in self.log.archived.change().iter_mut().take_while(|range| range.last <= last) {
                objects.extend(range.object.take().map(|object| object.name));
                files.extend(std::mem::take(&mut range.files).into_iter().map(|(_, file)| file));
            }
        }
        (objects, files, self.erased.max(last))
    }
}

impl Shard {
    pub(crate) fn archive(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        change: ArchiveChange,
    ) -> Result<Reply, ApplyError> {
        match change {
            ArchiveChange::Begin { objects } => self.archive_begin(rows, id, objects),
            ArchiveChange::Moved { ranges } => self.archive_moved(rows, id, ranges),
            ArchiveChange::Truncated { range } => self.archive_truncate(rows, id, range),
            ArchiveChange::Dropped { object } => {
                if self.object(rows, id, &object)?.is_some() {
                    self.drop_object(id, object);
                }
                Ok(Reply::Done)
            }
            ArchiveChange::Deleted { object } => {
                journal_object(&mut self.work, id, &object, 0);
                self.untrack_object(id, &object);
                Ok(Reply::Done)
            }
            ArchiveChange::BeginFile { file, objects } => self.archive_begin_file(rows, id, file, objects),
            ArchiveChange::FileMoved { file, objects } => self.archive_file_moved(rows, id, file, objects),
            ArchiveChange::ConfirmUsed { object } => self.confirm_used(rows, id, &object),
        }
    }

    fn archive_begin(&mut self, rows: &dyn Rows, id: SessionId, objects: Vec<String>) -> Result<Reply, ApplyError> {
        // An object that a range already uses must not be announced again.
        let uses_any = |session: &Session| {
            let mut known = session.log.archived.ranges().iter().flat_map(|range| &range.object);
            known.any(|object| objects.contains(&object.name))
        };
        let is_referenced = self.with_session(rows, id, uses_any)?.unwrap_or(true);
        if is_referenced { Ok(Reply::Rejected(Rejection::Changed)) } else { self.begin_objects(rows, id, objects) }
    }

    fn archive_moved(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        ranges: Vec<ArchivedRange>,
    ) -> Result<Reply, ApplyError> {
        if !self.are_objects_announced(rows, id, &ranges)? {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let archived = &session.log.archived;
        let fits =
            is_well_formed(&ranges, archived.last()) && archived.ranges().len() + ranges.len() <= ARCHIVE_RANGES_MAX;
        // Every change to an event appends another event, so an unchanged head means unchanged content.
        let is_same = ranges.last().is_some_and(|range| range.last == session.log.head());
        if session.open.is_some() || !fits || !is_same {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let session = session.change();
        session.log.forget(rows, id)?;
        work.journal.note_session(Note::Archive, id, &[2, session.log.head(), ranges.len() as u64]);
        let names: Vec<String> =
            ranges.iter().flat_map(|range| &range.object).map(|object| object.name.clone()).collect();
        session.log.archived.change().extend(ranges);
        for name in names {
            self.objects.put((id, xxh3_128(name.as_bytes())), work.tick, None);
        }
        Ok(Reply::Done)
    }

    /// True if each range has an object that was announced with `Begin` and is not marked for deletion.
    fn are_objects_announced(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        ranges: &[ArchivedRange],
    ) -> Result<bool, ApplyError> {
        for range in ranges {
            let Some(object) = &range.object else { return Ok(false) };
            if self.object(rows, id, &object.name)?.is_none_or(|known| known.is_dropped) {
                return Ok(false);
            }
        }
        Ok(!ranges.is_empty())
    }

    fn archive_truncate(&mut self, rows: &dyn Rows, id: SessionId, range: ArchivedRange) -> Result<Reply, ApplyError> {
        if !self.are_objects_announced(rows, id, std::slice::from_ref(&range))? {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let old = guard.log.archived.ranges().iter().position(|old| old.last == range.last && old.object.is_some());
        let Some(at) = old.filter(|_| guard.open.is_none()) else { return Ok(Reply::Rejected(Rejection::Changed)) };
        let before = &guard.log.archived.ranges()[at];
        let is_part = before.first < range.first && is_well_formed(std::slice::from_ref(&range), range.first - 1);
        let is_full = guard.log.archived.ranges().len() >= ARCHIVE_RANGES_MAX;
        if !is_part || is_full {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        let session = guard.change();
        let (site, upto) = (session.site, range.first - 1);
        let (old_object, files) = split_range(session.log.archived.change(), at, range.clone());
        session.erased = session.erased.max(upto);
        work.erased.add_session(id, false);
        work.journal.note_session(Note::Archive, id, &[3, range.first, range.last]);
        let event = session.log.append(work.clock_ms, EventBody::Erased { upto });
        work.event(site, id, event);
        drop(guard);
        for file in files {
            self.attachments.remove(rows, &mut self.work, &mut self.timers, &mut self.objects, (id, file))?;
        }
        if let Some(object) = range.object {
            self.untrack_object(id, &object.name);
        }
        if let Some(name) = old_object {
            self.drop_object(id, name);
        }
        Ok(Reply::Done)
    }

    /// Returns the range of a session's events that can be archived. Returns `None` if a conversation is open, the last
    /// event is not older than `before_ms`, or there are more than `events_max` events. This reads only the last event.
    /// Use `archivable_page` to read them all.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn movable(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        before_ms: u64,
        events_max: usize,
    ) -> Result<Option<ArchivableRange>, ApplyError> {
        let read = |session: &Session| {
            let (head, archived) = (session.log.head(), session.log.archived.last());
            let is_full = session.log.archived.ranges().len() >= ARCHIVE_RANGES_MAX / 2;
            let is_kept = session.open.is_some() || session.has_merged_participants();
            if is_kept || is_full || head == archived || head - archived > events_max as u64 {
                return Ok(None);
            }
            let last = history::read(rows, id, &session.log, HistoryRange::Latest, 1, usize::MAX)?;
            if last.events.iter().any(|event| event.ts_ms >= before_ms) || self.has_participant_emails(rows, session)? {
                return Ok(None);
            }
            Ok(Some(ArchivableRange { after: archived, upto: head }))
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(None))
    }

    /// Reads the events of `archivable` that follow `seq`: about `bytes_max` bytes, but at least one event. Returns
    /// `None` if the session has changed in the meantime.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn archivable_page(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        archivable: ArchivableRange,
        seq: u64,
        bytes_max: usize,
    ) -> Result<Option<ArchivablePage>, ApplyError> {
        let read = |session: &Session| {
            let is_same = session.log.head() == archivable.upto && session.log.archived.last() == archivable.after;
            if session.open.is_some() || !is_same || seq < archivable.after {
                return Ok(None);
            }
            let page = history::read(rows, id, &session.log, HistoryRange::After(seq), usize::MAX, bytes_max)?;
            let bytes = page.events.iter().map(|event| event_bytes(event)).sum();
            Ok((!page.events.is_empty()).then_some((page.events, bytes)))
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(None))
    }

    /// Finds an archived range that is only partly older than `before_ms`, and returns it with the last seq of the old
    /// part. Returns `None` while a conversation is open.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn range_to_truncate(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        before_ms: u64,
    ) -> Result<Option<(ArchivedRange, u64)>, ApplyError> {
        let find = |session: &Session| {
            let range = session.log.archived.ranges().iter().find(|range| range.object.is_some())?;
            let old = times(range).take_while(|(_, ts_ms)| *ts_ms < before_ms).last()?.0;
            let is_part = session.open.is_none() && old < range.last && old > session.erased;
            is_part.then(|| (range.clone(), old))
        };
        Ok(self.with_session(rows, id, find)?.flatten())
    }

    /// Returns the last seq of the archived ranges that are entirely older than `before_ms` and not yet erased.
    pub(crate) fn last_expired_archived_seq(session: &Session, before_ms: u64) -> Option<u64> {
        let is_old = |range: &&ArchivedRange| times(range).last().is_some_and(|(_, ts_ms)| ts_ms < before_ms);
        let old = session.log.archived.ranges().iter().take_while(is_old).filter(|range| range.object.is_some());
        old.map(|range| range.last).last()
    }

    /// All archived ranges of a session.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn archived(&self, rows: &dyn Rows, id: SessionId) -> Result<Vec<ArchivedRange>, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.log.archived.ranges().to_vec())?.unwrap_or_default())
    }
}

/// Replaces the end of the range at index `at` with `range`, and erases the rest. Returns the object and the files to
/// delete.
fn split_range(
    ranges: &mut Vec<ArchivedRange>,
    at: usize,
    range: ArchivedRange,
) -> (Option<String>, Vec<AttachmentId>) {
    let old = &mut ranges[at];
    let object = old.object.take().map(|object| object.name);
    old.last = range.first - 1;
    old.marks.truncate(usize::try_from(range.first - old.first).expect("the new range lies within the old one"));
    let files = std::mem::take(&mut old.files).into_iter().filter(|(seq, _)| *seq < range.first);
    let files = files.map(|(_, file)| file).collect();
    ranges.insert(at + 1, range);
    join_erased(ranges, at);
    (object, files)
}

/// Merges the erased range at index `at` into the previous one, because retention splits ranges repeatedly.
fn join_erased(ranges: &mut Vec<ArchivedRange>, at: usize) {
    let Some(before) = at.checked_sub(1).map(|before| &ranges[before]) else { return };
    if before.object.is_some() || before.marks.len() + ranges[at].marks.len() > ARCHIVE_EVENTS_MAX {
        return;
    }
    let before_ms = times(before).last().map_or(0, |(_, ts_ms)| ts_ms);
    let mut joined = ranges.remove(at);
    if let Some(mark) = joined.marks.first_mut() {
        *mark = (*mark >> 1).saturating_sub(before_ms) << 1;
    }
    let before = &mut ranges[at - 1];
    before.last = joined.last;
    before.marks.append(&mut joined.marks);
}
