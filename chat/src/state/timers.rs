//! The timers of a shard, in the order of time.
//! Invariant: after the first read, all timers are in memory. There are not many.

use crate::outcome::ApplyError;
use crate::state::cache::{Table, Weight};
use crate::state::keys;
use crate::state::rows::{self, Changes, DueRow, Rows, corrupt};
use proto::ids::{SessionId, SiteId};

/// The time of a timer, and its session. A session has one timer per site and time: a later one replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Due {
    /// Milliseconds since 1970.
    pub due_ms: u64,
    pub site: SiteId,
    pub session: SessionId,
}

impl Weight for DueRow {
    fn bytes(&self) -> usize {
        size_of::<DueRow>()
    }
}

pub(crate) struct TimerQueue {
    table: Table<Due, Option<DueRow>>,
    /// True if all rows are in the table.
    is_loaded: bool,
    /// No timer is earlier than this. Timers that ran stay in the table until a checkpoint has deleted their rows.
    from: Due,
}

const EVER: Due = Due { due_ms: 0, site: SiteId(0), session: SessionId(0) };

impl TimerQueue {
    pub(crate) fn new() -> TimerQueue {
        TimerQueue { table: Table::new(), is_loaded: false, from: EVER }
    }

    pub(crate) fn put(&mut self, due: Due, tick: u64, what: DueRow) {
        self.from = self.from.min(due);
        self.table.put(due, tick, Some(what));
    }

    /// Removes a timer.
    pub(crate) fn remove(&mut self, due: Due, tick: u64) {
        self.table.put(due, tick, None);
    }

    /// Removes and returns the first timer that is due by `now_ms`.
    pub(crate) fn pop(&mut self, rows: &dyn Rows, now_ms: u64, tick: u64) -> Result<Option<(Due, DueRow)>, ApplyError> {
        self.load(rows, tick)?;
        let Some((due, what)) = self.first().filter(|(due, _)| due.due_ms <= now_ms) else { return Ok(None) };
        self.table.put(due, tick, None);
        self.from = due;
        Ok(Some((due, what)))
    }

    /// When the first timer is due, in milliseconds since 1970; `None`: there is none. Before the rows are loaded it is 0, so that somebody looks.
    pub(crate) fn next_ms(&self) -> Option<u64> {
        if self.is_loaded { self.first().map(|(due, _)| due.due_ms) } else { Some(0) }
    }

    /// All timers. `None` before the rows are loaded.
    pub(crate) fn all(&self) -> Option<impl Iterator<Item = (Due, DueRow)>> {
        self.is_loaded.then(|| self.table.range(self.from).filter_map(|(due, what)| Some((*due, (*what)?))))
    }

    /// The timers from this time on. Empty before the rows are loaded.
    pub(crate) fn from(&self, due_ms: u64) -> impl Iterator<Item = (Due, DueRow)> {
        let all = self.is_loaded.then(|| self.table.range(Due { due_ms, ..EVER })).into_iter().flatten();
        all.filter_map(|(due, what)| Some((*due, (*what)?)))
    }

    fn first(&self) -> Option<(Due, DueRow)> {
        self.table.range(self.from).find_map(|(due, what)| Some((*due, (*what)?)))
    }

    fn load(&mut self, rows: &dyn Rows, tick: u64) -> Result<(), ApplyError> {
        if self.is_loaded {
            return Ok(());
        }
        let mut broken = None;
        rows.scan(keys::DUES, None, false, &mut |key, value| {
            match (keys::read_due(key), rows::decode("due", value)) {
                (Some((due_ms, site, session)), Ok(what)) => {
                    self.table.fill(Due { due_ms, site, session }, tick, Some(what));
                }
                (None, _) => broken = Some(corrupt("due", "its key has the wrong length")),
                (_, Err(error)) => broken = Some(error),
            }
            broken.is_none()
        })?;
        self.is_loaded = broken.is_none();
        self.from = EVER;
        broken.map_or(Ok(()), Err)
    }

    pub(crate) fn save(&mut self, out: &mut Changes) {
        self.table.begin_checkpoint(|due, what| {
            let Due { due_ms, site, session } = due;
            out.push((keys::due(due_ms, site, session), what.as_ref().map(proto::codec::encode)));
        });
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.table.end_checkpoint(written, |_| ());
    }

    pub(crate) fn bytes(&self) -> usize {
        self.table.bytes()
    }

    pub(crate) fn dirty_bytes(&self) -> usize {
        self.table.dirty_bytes()
    }

    #[cfg(test)]
    pub(crate) fn recount(&self) -> usize {
        self.table.recount()
    }
}
