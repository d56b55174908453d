//! The feed records the order of the events across all sessions of a shard. Webhooks, email and search read it. The
//! events themselves are stored in the sessions.
//! Invariant: entries are numbered from 1 without gaps. The newest `FEED_ENTRIES_RETAINED` entries are always kept.

use crate::apply::Shard;
use crate::limits::{FEED_BLOCK, FEED_ENTRIES_RETAINED, FEED_SCAN_MAX};
use crate::outcome::ApplyError;
use crate::session::log::history::HistoryRange;
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size};
use crate::state::keys;
use crate::state::rows::{self, FeedBlockRow, FeedEntryRow, Rows, corrupt};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::Event;
use proto::model::reader::Reader;
use proto::peer::feed::{FeedItem, FeedPage};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

/// A page of a shard's events across all sites, oldest first. It is never sent to another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardEvents {
    pub events: Vec<ShardEvent>,
    /// Continue after this number.
    pub next: u64,
    /// The number of the feed's last entry.
    pub head: u64,
    /// The lowest number that is still stored.
    pub first: u64,
}

/// An entry of the feed with its event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardEvent {
    pub number: u64,
    pub site: SiteId,
    pub session: SessionId,
    pub seq: u64,
    /// The event in its current form, or `None` if the session no longer exists.
    pub event: Option<Arc<Event>>,
}

/// Events of one session that were already read for this page.
struct ReadAhead {
    visitor: VisitorId,
    events: VecDeque<Arc<Event>>,
}

/// The read-ahead limits per session: a number of events, and an approximate number of bytes.
const READ_AHEAD_EVENTS: usize = 64;
const READ_AHEAD_BYTES: usize = 8 << 10;

/// Marks an entry that stands for the events of one import command. The low 16 bits of its seq are their number, and
/// the other bits the first seq. Only search and the lists read such entries.
const IMPORTED: u64 = 1 << 63;

impl FeedEntryRow {
    fn imported_seqs(self) -> Option<Range<u64>> {
        let first = ((self.seq & !IMPORTED) >> 16).max(1);
        (self.seq & IMPORTED != 0).then(|| first..first + (self.seq & 0xffff))
    }
}

/// The newest entries are in memory. The rest are in rows of `FEED_BLOCK` entries each.
pub(crate) struct Feed {
    /// The entries up to `head`. They include at least the open block and all unwritten entries.
    entries: VecDeque<FeedEntryRow>,
    head: u64,
    /// Entries up to this number are in rows.
    written: u64,
    /// Entries up to this number are in the checkpoint that is being written.
    writing: u64,
}

impl Checkpointed for Feed {
    fn save(&mut self, checkpoint: &mut Checkpoint) {
        let out = &mut checkpoint.changes;
        self.writing = self.head;
        for block in first_block(self.written)..first_block(self.head) {
            out.push((keys::feed(block), None));
        }
        if self.head == self.written {
            return;
        }
        let memory_first = self.memory_first();
        for block in self.written / FEED_BLOCK..=(self.head - 1) / FEED_BLOCK {
            let (first, last) = (block * FEED_BLOCK + 1, self.head.min((block + 1) * FEED_BLOCK));
            let entries = (first..=last).map(|number| {
                let index = usize::try_from(number - memory_first).expect("unwritten blocks are in memory");
                self.entries[index]
            });
            rows::save(out, keys::feed(block), &FeedBlockRow { entries: entries.collect() });
        }
    }

    /// Ends a checkpoint, and drops the written entries from memory, except for the open block.
    fn saved(&mut self, written: bool) {
        if !written {
            return;
        }
        self.written = self.writing;
        let keep_from = self.written / FEED_BLOCK * FEED_BLOCK + 1;
        while self.memory_first() < keep_from && self.entries.pop_front().is_some() {}
        if self.entries.capacity() > 8 * FEED_BLOCK as usize {
            self.entries.shrink_to(2 * FEED_BLOCK as usize);
        }
    }

    fn size(&self, kind: Size) -> usize {
        let entries = if kind == Size::Dirty { (self.head - self.written) as usize } else { self.entries.len() };
        entries * size_of::<FeedEntryRow>()
    }
}

impl Feed {
    pub(crate) fn load(rows: &dyn Rows, head: u64) -> Result<Feed, ApplyError> {
        rows::check_counters("header", &[head])?;
        let mut entries = VecDeque::new();
        if !head.is_multiple_of(FEED_BLOCK) {
            let block = read_block(rows, head / FEED_BLOCK)?;
            if block.len() as u64 != head % FEED_BLOCK {
                return Err(corrupt("feed", "the open block does not end at the head"));
            }
            entries = block.into();
        }
        Ok(Feed { entries, head, written: head, writing: head })
    }

    pub(crate) fn head(&self) -> u64 {
        self.head
    }

    /// The lowest number that is still stored.
    fn first(&self) -> u64 {
        first_block(self.head) * FEED_BLOCK + 1
    }

    pub(crate) fn push(&mut self, site: SiteId, session: SessionId, seq: u64) {
        self.head += 1;
        self.entries.push_back(FeedEntryRow { site, session, seq });
    }

    pub(crate) fn push_imported(&mut self, site: SiteId, session: SessionId, seqs: Range<u64>) {
        if !seqs.is_empty() {
            self.push(site, session, IMPORTED | (seqs.start << 16) | (seqs.end - seqs.start));
        }
    }

    /// The first new seq of each session in the entries above `after`, without imported events.
    pub(crate) fn first_seqs(&self, rows: &dyn Rows, after: u64) -> Result<BTreeMap<SessionId, u64>, ApplyError> {
        let mut seqs = BTreeMap::new();
        for (_, entry) in self.read(rows, after.min(self.head), usize::MAX)? {
            if entry.imported_seqs().is_none() {
                seqs.entry(entry.session).or_insert(entry.seq);
            }
        }
        Ok(seqs)
    }

    /// The lowest number in memory; `head + 1` if there is none.
    fn memory_first(&self) -> u64 {
        self.head + 1 - self.entries.len() as u64
    }

    /// Up to `scan_max` entries above `after`, with their numbers.
    fn read(&self, rows: &dyn Rows, after: u64, scan_max: usize) -> Result<Vec<(u64, FeedEntryRow)>, ApplyError> {
        let mut next = after.max(self.first() - 1) + 1;
        let mut found = Vec::new();
        while next < self.memory_first() && found.len() < scan_max {
            let block = (next - 1) / FEED_BLOCK;
            let first = block * FEED_BLOCK + 1;
            let entries = read_block(rows, block)?;
            let known = (first..).zip(entries).filter(|(number, _)| *number >= next && *number < self.memory_first());
            let before = found.len();
            found.extend(known);
            if found.len() == before {
                return Err(corrupt("feed", "entries below the head are missing"));
            }
            next = found.last().map_or(next, |(number, _)| number + 1);
        }
        while next <= self.head && found.len() < scan_max {
            let index = usize::try_from(next - self.memory_first()).expect("an index into memory fits in usize");
            found.push((next, self.entries[index]));
            next += 1;
        }
        found.truncate(scan_max);
        Ok(found)
    }
}

/// The first block that still has entries to keep.
fn first_block(head: u64) -> u64 {
    head.saturating_sub(FEED_ENTRIES_RETAINED) / FEED_BLOCK
}

fn read_block(rows: &dyn Rows, block: u64) -> Result<Vec<FeedEntryRow>, ApplyError> {
    let row: Option<FeedBlockRow> = rows::read(rows, "feed", &keys::feed(block))?;
    let row = row.ok_or_else(|| corrupt("feed", "a block below the head is missing"))?;
    if row.entries.len() as u64 > FEED_BLOCK {
        return Err(corrupt("feed", "a block is too long"));
    }
    Ok(row.entries)
}

impl Shard {
    /// The number of the shard's last event.
    pub fn feed_head(&self) -> u64 {
        self.work.feed.head()
    }

    /// Returns up to `limit` visible events with numbers above `after`, and about `bytes_max` bytes. A page scans a
    /// limited number of entries, so it may be short or even empty. Continue while `next` is below `head`.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn feed(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        after: u64,
        limit: usize,
        bytes_max: usize,
    ) -> Result<FeedPage, ApplyError> {
        let reader: Reader = reader.into();
        let feed = &self.work.feed;
        let (head, first) = (feed.head(), feed.first());
        let mut page = FeedPage { items: Vec::new(), next: after.max(first - 1).min(head), head, first };
        let mut bytes = 0;
        let mut ahead = BTreeMap::new();
        for (number, entry) in feed.read(rows, page.next, FEED_SCAN_MAX)? {
            if entry.site == reader.site()
                && entry.imported_seqs().is_none()
                && (ahead.contains_key(&entry.session) || !self.seen_by(reader).is_hidden(rows, entry.session)?)
            {
                if page.items.len() >= limit || bytes >= bytes_max {
                    break;
                }
                let FeedEntryRow { session, seq, .. } = entry;
                let (visitor, event) = self.next_event(rows, &mut ahead, session, seq)?;
                bytes += crate::session::log::event_log::event_bytes(&event);
                page.items.push(FeedItem { number, session, visitor, event: (*event).clone() });
            }
            page.next = number;
        }
        Ok(page)
    }

    /// Returns an event of a session, and its visitor. Also reads ahead, so that a block of a long session is not
    /// decoded again for each event.
    fn next_event(
        &self,
        rows: &dyn Rows,
        ahead: &mut BTreeMap<SessionId, ReadAhead>,
        session: SessionId,
        seq: u64,
    ) -> Result<(VisitorId, Arc<Event>), ApplyError> {
        if let Some(known) = ahead.get_mut(&session) {
            while known.events.pop_front_if(|event| event.seq < seq).is_some() {}
            if let Some(event) = known.events.pop_front_if(|event| event.seq == seq) {
                return Ok((known.visitor, event));
            }
        }
        let found = self.history(rows, session, HistoryRange::After(seq - 1), READ_AHEAD_EVENTS, READ_AHEAD_BYTES)?;
        let mut events: VecDeque<Arc<Event>> = found.into_iter().flat_map(|page| page.events).collect();
        let event = events.pop_front_if(|event| event.seq == seq);
        let event = event.ok_or_else(|| corrupt("feed", "it refers to a missing event"))?;
        let visitor = self.with_session(rows, session, |session| session.visitor)?.unwrap_or_default();
        ahead.insert(session, ReadAhead { visitor, events });
        Ok((visitor, event))
    }

    /// Scans `limit` entries after `after`, and returns each site's sessions that have new events.
    /// Also returns the last number that was scanned.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn changed_sessions(
        &self,
        rows: &dyn Rows,
        after: u64,
        limit: usize,
    ) -> Result<(BTreeMap<SiteId, BTreeSet<SessionId>>, u64), ApplyError> {
        let entries = self.work.feed.read(rows, after.min(self.feed_head()), limit)?;
        let next = entries.last().map_or(after, |(number, _)| *number);
        let mut changed: BTreeMap<SiteId, BTreeSet<SessionId>> = BTreeMap::new();
        for (_, entry) in entries {
            changed.entry(entry.site).or_default().insert(entry.session);
        }
        Ok((changed, next))
    }

    /// Returns up to `limit` events of all sites after `after`. This serves indexes that a replica keeps alongside its
    /// state, so reading an entry again returns the current form of its event.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn feed_for_all_sites(&self, rows: &dyn Rows, after: u64, limit: usize) -> Result<ShardEvents, ApplyError> {
        self.feed_of(rows, after, limit, |_| true)
    }

    /// Like `feed_for_all_sites`, with imported events. Several of those can have the same number.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn feed_with_imports(&self, rows: &dyn Rows, after: u64, limit: usize) -> Result<ShardEvents, ApplyError> {
        self.feed_page(rows, after, limit, |_| true)
    }

    /// Like `feed_for_all_sites`, but only for some sites. Reads `limit` entries.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn feed_of(
        &self,
        rows: &dyn Rows,
        after: u64,
        limit: usize,
        is_wanted: impl Fn(SiteId) -> bool,
    ) -> Result<ShardEvents, ApplyError> {
        self.feed_page(rows, after, limit, |entry| entry.imported_seqs().is_none() && is_wanted(entry.site))
    }

    fn feed_page(
        &self,
        rows: &dyn Rows,
        after: u64,
        limit: usize,
        is_wanted: impl Fn(FeedEntryRow) -> bool,
    ) -> Result<ShardEvents, ApplyError> {
        let feed = &self.work.feed;
        let (head, first) = (feed.head(), feed.first());
        let mut page = ShardEvents { events: Vec::new(), next: after.max(first - 1).min(head), head, first };
        let mut entries = Vec::new();
        for (number, entry) in feed.read(rows, page.next, limit)? {
            if entries.len() >= limit {
                break;
            }
            page.next = number;
            if is_wanted(entry) {
                let seqs = entry.imported_seqs().unwrap_or_else(|| entry.seq..entry.seq + 1);
                entries.extend(seqs.map(|seq| (number, FeedEntryRow { seq, ..entry })));
            }
        }
        // The events of a session are read together, so that their block is decoded once per page.
        let last_seqs: BTreeMap<SessionId, u64> = entries.iter().map(|(_, entry)| (entry.session, entry.seq)).collect();
        let mut events = BTreeMap::new();
        for (number, FeedEntryRow { site, session, seq }) in entries {
            if !events.contains_key(&(session, seq)) {
                let count = last_seqs[&session].saturating_sub(seq) as usize + 1;
                let found = self.history(rows, session, HistoryRange::After(seq - 1), count.min(limit), usize::MAX)?;
                let found = found.into_iter().flat_map(|page| page.events);
                events.extend(found.map(|event| ((session, event.seq), event)));
            }
            page.events.push(ShardEvent { number, site, session, seq, event: events.remove(&(session, seq)) });
        }
        Ok(page)
    }

    /// The number of the last entry before this time, in milliseconds since 1970. It does not read the archive.
    /// Imported entries have no time in this order, so the result can be lower if there are any.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn feed_position_at(&self, rows: &dyn Rows, at_ms: u64) -> Result<u64, ApplyError> {
        let feed = &self.work.feed;
        let (mut low, mut high) = (feed.first() - 1, feed.head());
        while low < high {
            let middle = low + (high - low) / 2;
            let entries = feed.read(rows, middle, FEED_BLOCK.min(high - middle) as usize)?;
            let live = entries.into_iter().find(|(_, entry)| entry.imported_seqs().is_none());
            let Some((number, FeedEntryRow { session, seq, .. })) = live else {
                high = middle;
                continue;
            };
            let is_stored = self.with_session(rows, session, |stored| seq > stored.log.archived.last())? == Some(true);
            if is_stored && self.event(rows, session, seq)?.is_some_and(|event| event.ts_ms >= at_ms) {
                high = middle;
            } else {
                low = number;
            }
        }
        Ok(low)
    }

    /// An event of a session, in its current form.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn event(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        seq: u64,
    ) -> Result<Option<Arc<Event>>, ApplyError> {
        self.with_session(rows, session, |stored| stored.log.find(rows, session, seq))?.map_or(Ok(None), |found| found)
    }
}
