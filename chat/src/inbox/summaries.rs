//! Scans the dated sections of the index, and skips the rows whose summary rules them out. A filtered scan summarizes
//! the rows that it had to read, so only the first one after a start reads them all.
//! Invariant: a summary is dropped when a checkpoint has changed a row in its range, and none is added from rows that
//! are older than the last such checkpoint.

use super::InboxFilter;
use super::entry::StoredEntry;
use super::summary::{Hashes, Summary};
use crate::outcome::ApplyError;
use crate::state::keys::{self, Dated, DatedKey};
use crate::state::rows::{self, Changes, InboxRow, Rows};
use proto::ids::{SessionId, SiteId};
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The most rows in one summary. A search checks every summary, and with larger ones it reads more rows per match.
const ROWS_MAX: usize = 1_024;
/// Fewer rows are summarized only to close the gap between two summaries. Otherwise new rows would get many tiny ones.
const ROWS_MIN: usize = 128;
/// The memory for one shard's summaries, which is enough for about 700,000 rows. Further rows are read each time.
const BYTES_MAX: usize = 32 << 20;

/// A site's section of the index.
type List = (SiteId, u8);

#[derive(Default)]
struct Shared {
    /// By their list and their first key.
    summaries: BTreeMap<(List, DatedKey), Arc<Summary>>,
    bytes: usize,
    /// Counts the checkpoints that changed dated rows.
    generation: u64,
}

impl Shared {
    /// The last summary that starts at or before `key`.
    fn last_from(&self, list: List, key: DatedKey) -> Option<&Arc<Summary>> {
        self.summaries.range((list, DatedKey::FIRST)..=(list, key)).next_back().map(|(_, summary)| summary)
    }

    fn covering(&self, list: List, key: DatedKey) -> Option<Arc<Summary>> {
        self.last_from(list, key).filter(|summary| summary.range.contains(&key)).cloned()
    }

    /// Where the unbroken series of summaries ends that starts at `from` and has no candidates.
    fn skip(&self, list: List, from: DatedKey, wanted: &Hashes) -> DatedKey {
        let mut end = from;
        for (_, summary) in self.summaries.range((list, from)..(list, DatedKey::END)) {
            if summary.range.start != end || summary.candidate_runs(wanted) != 0 {
                break;
            }
            end = summary.range.end;
        }
        end
    }

    /// Where the first summary from `key` on starts.
    fn next_start(&self, list: List, key: DatedKey) -> DatedKey {
        self.summaries.range((list, key)..(list, DatedKey::END)).next().map_or(DatedKey::END, |((_, start), _)| *start)
    }

    fn insert(&mut self, list: List, summary: Summary) {
        let Range { start, end } = summary.range;
        // Another reader may have been faster.
        if self.covering(list, start).is_some() || self.next_start(list, start) < end {
            return;
        }
        if self.bytes > BYTES_MAX {
            self.summaries.retain(|((site, _), _), _| *site == list.0);
            self.bytes = self.summaries.values().map(|summary| summary.bytes()).sum();
        }
        if self.bytes <= BYTES_MAX {
            self.bytes += summary.bytes();
            self.summaries.insert((list, start), Arc::new(summary));
        }
    }
}

/// A shard's summaries.
#[derive(Default)]
pub(crate) struct Summaries {
    shared: Arc<Mutex<Shared>>,
    /// The dated rows that the current checkpoint changes.
    changing: Vec<(List, DatedKey)>,
}

impl Summaries {
    pub(crate) fn begin_checkpoint(&mut self, changes: &Changes) {
        self.changing = changes.iter().filter_map(|(key, _)| keys::read_inbox_dated(key)).collect();
    }

    pub(crate) fn end_checkpoint(&mut self) {
        let mut shared = lock(&self.shared);
        shared.generation += u64::from(!self.changing.is_empty());
        for (list, key) in std::mem::take(&mut self.changing) {
            if let Some(summary) = shared.covering(list, key) {
                shared.bytes -= summary.bytes();
                shared.summaries.remove(&(list, summary.range.start));
            }
        }
    }

    /// The result must be used with the rows of this moment.
    pub(super) fn scanner(&self) -> Scanner {
        Scanner { shared: Arc::clone(&self.shared), generation: lock(&self.shared).generation }
    }
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) struct Scanner {
    shared: Arc<Mutex<Shared>>,
    generation: u64,
}

type Visit<'a> = &'a mut dyn FnMut(SessionId, StoredEntry) -> ControlFlow<()>;

/// The stored rows of one list.
#[derive(Clone, Copy)]
struct ListRows<'a> {
    rows: &'a dyn Rows,
    site: SiteId,
    section: Dated,
}

impl Scanner {
    /// Visits the rows from `from` on that may match the filter, in order.
    pub(super) fn scan(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        mut from: DatedKey,
        visit: Visit<'_>,
    ) -> Result<(), ApplyError> {
        let section = if filter.contacts { Dated::Contact } else { Dated::Closed };
        let stored = ListRows { rows, site: filter.reader.site(), section };
        let wanted = Hashes::of_filter(filter);
        if wanted.is_empty() {
            return stored.read(from..DatedKey::END, visit).map(drop);
        }
        let mut follows_summary = false;
        while from < DatedKey::END {
            let covering = lock(&self.shared).covering(stored.list(), from);
            let Some(summary) = covering else {
                let end = lock(&self.shared).next_start(stored.list(), from);
                if self.read_gap(stored, from..end, follows_summary, visit)?.is_break() {
                    break;
                }
                from = end;
                continue;
            };
            for range in summary.candidates(&wanted).into_iter().filter(|range| range.end > from) {
                if stored.read(range.start.max(from)..range.end, visit)?.is_break() {
                    return Ok(());
                }
            }
            from = lock(&self.shared).skip(stored.list(), summary.range.end, &wanted);
            follows_summary = true;
        }
        Ok(())
    }

    /// Visits rows that have no summary, and summarizes them.
    fn read_gap(
        &self,
        stored: ListRows<'_>,
        gap: Range<DatedKey>,
        follows_summary: bool,
        visit: Visit<'_>,
    ) -> Result<ControlFlow<()>, ApplyError> {
        // A summary at the top starts at its first row, so that newer rows do not drop it.
        let mut start = follows_summary.then_some(gap.start);
        let mut read: Vec<(DatedKey, InboxRow)> = Vec::new();
        let flow = stored.read(gap.clone(), &mut |session, row| {
            let key = DatedKey::new(row.entry.row.last_ms, session);
            if read.len() == ROWS_MAX {
                self.add(stored.list(), start.replace(key).unwrap_or(read[0].0)..key, &read);
                read.clear();
            }
            read.push((key, row.entry.row.clone()));
            visit(session, row)
        })?;
        if read.len() >= ROWS_MIN || (start.is_some() && flow.is_continue()) {
            // If the scan has stopped, the next one starts at its last row.
            let end = if flow.is_break() { read.pop().map(|(key, _)| key) } else { Some(gap.end) };
            if let Some((start, end)) = start.or(read.first().map(|(key, _)| *key)).zip(end) {
                self.add(stored.list(), start..end, &read);
            }
        }
        Ok(flow)
    }

    fn add(&self, list: List, range: Range<DatedKey>, rows: &[(DatedKey, InboxRow)]) {
        if range.is_empty() {
            return;
        }
        let summary = Summary::new(range, rows);
        let mut shared = lock(&self.shared);
        if shared.generation == self.generation {
            shared.insert(list, summary);
        }
    }
}

impl ListRows<'_> {
    fn list(self) -> List {
        (self.site, self.section as u8)
    }

    fn read(self, range: Range<DatedKey>, visit: Visit<'_>) -> Result<ControlFlow<()>, ApplyError> {
        let from = keys::inbox_dated(self.site, self.section, range.start.last_ms(), range.start.session());
        let mut result = Ok(ControlFlow::Continue(()));
        self.rows.scan(&keys::inbox_dated_all(self.site, self.section), Some(&from), false, &mut |key, value| {
            result = match (keys::read_inbox_dated(key), StoredEntry::decode(value)) {
                (Some((_, key)), _) if key >= range.end => return false,
                (Some((_, key)), Ok(stored)) => Ok(visit(key.session(), stored)),
                _ => Err(rows::corrupt("inbox", "a closed conversation cannot be read")),
            };
            matches!(result, Ok(ControlFlow::Continue(())))
        })?;
        result
    }
}
