//! The timers of a shard, sorted by time.
//! Invariant: after the first read, all timers are in memory. There are few enough for that.

use crate::outcome::ApplyError;
use crate::state::cache::{MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, Changes, Rows, TimerRow, corrupt};
use proto::ids::{SessionId, SiteId};

/// A timer's due time, site and session. Setting a timer with the same key replaces the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimerKey {
    /// Milliseconds since 1970.
    pub due_ms: u64,
    pub site: SiteId,
    pub session: SessionId,
}

impl MemorySize for TimerRow {
    fn bytes(&self) -> usize {
        size_of::<TimerRow>()
    }
}

pub(crate) struct TimerQueue {
    table: Table<TimerKey, Option<TimerRow>>,
    /// True if all rows are in the table.
    is_loaded: bool,
    /// No timer is earlier than this. Timers that ran stay in the table until a checkpoint has deleted their rows.
    from: TimerKey,
}

const FIRST_KEY: TimerKey = TimerKey { due_ms: 0, site: SiteId(0), session: SessionId(0) };

impl TimerQueue {
    pub(crate) fn new() -> TimerQueue {
        TimerQueue { table: Table::new(), is_loaded: false, from: FIRST_KEY }
    }

    pub(crate) fn put(&mut self, due: TimerKey, tick: u64, timer: TimerRow) {
        self.from = self.from.min(due);
        self.table.put(due, tick, Some(timer));
    }

    /// Removes a timer.
    pub(crate) fn remove(&mut self, due: TimerKey, tick: u64) {
        self.table.put(due, tick, None);
    }

    /// Removes and returns the first timer that is due by `now_ms`.
    pub(crate) fn pop(
        &mut self,
        rows: &dyn Rows,
        now_ms: u64,
        tick: u64,
    ) -> Result<Option<(TimerKey, TimerRow)>, ApplyError> {
        self.load(rows, tick)?;
        let Some((due, timer)) = self.first().filter(|(due, _)| due.due_ms <= now_ms) else { return Ok(None) };
        self.table.put(due, tick, None);
        self.from = due;
        Ok(Some((due, timer)))
    }

    /// Returns when the first timer is due (in milliseconds since 1970), or `None` if there is no timer. Returns 0
    /// until the rows are loaded, which prompts the leader to propose a `Tick`.
    pub(crate) fn next_ms(&self) -> Option<u64> {
        if self.is_loaded { self.first().map(|(due, _)| due.due_ms) } else { Some(0) }
    }

    /// All timers. `None` before the rows are loaded.
    pub(crate) fn all(&self) -> Option<impl Iterator<Item = (TimerKey, TimerRow)>> {
        self.is_loaded.then(|| self.table.range(self.from).filter_map(|(due, timer)| Some((*due, (*timer)?))))
    }

    /// The timers from this time on. Empty before the rows are loaded.
    pub(crate) fn from(&self, due_ms: u64) -> impl Iterator<Item = (TimerKey, TimerRow)> {
        let all = self.is_loaded.then(|| self.table.range(TimerKey { due_ms, ..FIRST_KEY })).into_iter().flatten();
        all.filter_map(|(due, timer)| Some((*due, (*timer)?)))
    }

    fn first(&self) -> Option<(TimerKey, TimerRow)> {
        self.table.range(self.from).find_map(|(due, timer)| Some((*due, (*timer)?)))
    }

    fn load(&mut self, rows: &dyn Rows, tick: u64) -> Result<(), ApplyError> {
        if self.is_loaded {
            return Ok(());
        }
        let mut failure = None;
        rows.scan(keys::TIMERS, None, false, &mut |key, value| {
            match (keys::read_timer(key), rows::decode("due", value)) {
                (Some((due_ms, site, session)), Ok(timer)) => {
                    self.table.fill(TimerKey { due_ms, site, session }, tick, Some(timer));
                }
                (None, _) => failure = Some(corrupt("due", "its key has the wrong length")),
                (_, Err(error)) => failure = Some(error),
            }
            failure.is_none()
        })?;
        self.is_loaded = failure.is_none();
        self.from = FIRST_KEY;
        failure.map_or(Ok(()), Err)
    }

    pub(crate) fn save(&mut self, out: &mut Changes) {
        self.table.begin_checkpoint(|due, timer| {
            let TimerKey { due_ms, site, session } = due;
            out.push((keys::timer(due_ms, site, session), timer.as_ref().map(proto::codec::encode)));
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
