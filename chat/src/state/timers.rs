//! The timers of a shard, sorted by time.
//! Invariant: after the first read, all timers are in memory, except for the later ones of snoozed conversations. Those
//! can pile up for a year, so they are read when their time comes.

use crate::outcome::ApplyError;
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size, TableRow};
use crate::state::keys;
use crate::state::rows::{self, Rows, TimerRow, corrupt};
use proto::ids::{SessionId, SiteId};

/// The number of wake-up timers that are read at once. About twice as many can be in memory.
const WAKES_KEPT: usize = 10_000;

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
    /// True if the rows have been read.
    is_loaded: bool,
    /// No timer is earlier than this. Timers that ran stay in the table until a checkpoint has deleted their rows.
    from: TimerKey,
    /// From this key on, stored wake-up timers may be missing from the table.
    gap: Option<TimerKey>,
    /// The wake-up timers that were set since the table was last trimmed.
    wakes_added: usize,
}

fn is_wake(timer: Option<TimerRow>) -> bool {
    matches!(timer, Some(TimerRow::Wake { .. }))
}

const FIRST_KEY: TimerKey = TimerKey { due_ms: 0, site: SiteId(0), session: SessionId(0) };

impl TableRow<TimerKey> for Option<TimerRow> {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, key: TimerKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::timer(key.due_ms, key.site, key.session), self.as_ref());
    }
}

impl Checkpointed for TimerQueue {
    fn save(&mut self, checkpoint: &mut Checkpoint) {
        self.table.save(checkpoint);
    }

    fn saved(&mut self, written: bool) {
        self.table.saved(written);
        if written && self.wakes_added >= WAKES_KEPT {
            self.trim();
        }
    }

    fn size(&self, kind: Size) -> usize {
        self.table.size(kind)
    }
}

impl TimerQueue {
    pub(crate) fn new() -> TimerQueue {
        TimerQueue { table: Table::new(), is_loaded: false, from: FIRST_KEY, gap: None, wakes_added: 0 }
    }

    pub(crate) fn put(&mut self, due: TimerKey, tick: u64, timer: TimerRow) {
        self.from = self.from.min(due);
        self.wakes_added += usize::from(is_wake(Some(timer)));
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
        if !self.is_loaded {
            self.load(rows, FIRST_KEY, tick)?;
        }
        while let Some(gap) = self.gap
            && gap.due_ms <= now_ms
            && self.first().is_none_or(|(due, _)| gap <= due)
        {
            self.load(rows, gap, tick)?;
        }
        let Some((due, timer)) = self.first().filter(|(due, _)| due.due_ms <= now_ms) else { return Ok(None) };
        self.table.put(due, tick, None);
        self.from = due;
        Ok(Some((due, timer)))
    }

    /// Returns when the first timer is due (in milliseconds since 1970), or `None` if there is no timer. Returns 0
    /// until the rows are loaded, which prompts the leader to propose a `Tick`.
    pub(crate) fn next_ms(&self) -> Option<u64> {
        if !self.is_loaded {
            return Some(0);
        }
        self.first().map(|(due, _)| due).into_iter().chain(self.gap).map(|due| due.due_ms).min()
    }

    /// All timers in memory. `None` before the rows are loaded.
    pub(crate) fn all(&self) -> Option<impl Iterator<Item = (TimerKey, TimerRow)>> {
        self.is_loaded.then(|| self.table.range(self.from).filter_map(|(due, timer)| Some((*due, (*timer)?))))
    }

    /// The timers in memory from this time on. Empty before the rows are loaded.
    pub(crate) fn from(&self, due_ms: u64) -> impl Iterator<Item = (TimerKey, TimerRow)> {
        let all = self.is_loaded.then(|| self.table.range(TimerKey { due_ms, ..FIRST_KEY })).into_iter().flatten();
        all.filter_map(|(due, timer)| Some((*due, (*timer)?)))
    }

    fn first(&self) -> Option<(TimerKey, TimerRow)> {
        self.table.range(self.from).find_map(|(due, timer)| Some((*due, (*timer)?)))
    }

    /// Reads the next wake-up timers from `start` on. The first read also takes all other timers.
    fn load(&mut self, rows: &dyn Rows, start: TimerKey, tick: u64) -> Result<(), ApplyError> {
        let (mut failure, mut gap, mut wakes) = (None, None, 0);
        let start_key = keys::timer(start.due_ms, start.site, start.session);
        rows.scan(keys::TIMERS, self.is_loaded.then_some(start_key.as_slice()), false, &mut |key, value| {
            match (keys::read_timer(key), rows::decode("due", value)) {
                (Some((due_ms, site, session)), Ok(timer)) => {
                    let due = TimerKey { due_ms, site, session };
                    wakes += usize::from(is_wake(Some(timer)));
                    if wakes <= WAKES_KEPT || !is_wake(Some(timer)) {
                        self.table.fill(due, tick, Some(timer));
                    } else if gap.is_none() {
                        gap = Some(due);
                    }
                }
                (None, _) => failure = Some(corrupt("due", "its key has the wrong length")),
                (_, Err(error)) => failure = Some(error),
            }
            failure.is_none() && (gap.is_none() || !self.is_loaded)
        })?;
        if let Some(failure) = failure {
            return Err(failure);
        }
        (self.is_loaded, self.gap, self.from) = (true, gap, self.from.min(start));
        Ok(())
    }

    /// Evicts the stored wake-up timers that follow the first `WAKES_KEPT`.
    fn trim(&mut self) {
        self.wakes_added = 0;
        let surplus = self.table.range(self.from).filter(|(_, timer)| is_wake(**timer)).nth(WAKES_KEPT);
        let Some(surplus) = surplus.map(|(due, _)| *due) else { return };
        self.gap = Some(self.gap.map_or(surplus, |gap| gap.min(surplus)));
        self.table.drop_matching(|due, timer| *due >= surplus && is_wake(*timer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzzing::{RowMap, write};

    const COUNT: u64 = 4 * WAKES_KEPT as u64;
    const WAKE: TimerRow = TimerRow::Wake { conversation: 1, part: 1 };

    fn at(due_ms: u64) -> TimerKey {
        TimerKey { due_ms, ..FIRST_KEY }
    }

    fn checkpoint(queue: &mut TimerQueue, rows: &mut RowMap) {
        let mut checkpoint = Checkpoint::default();
        queue.save(&mut checkpoint);
        write(rows, checkpoint.changes);
        queue.saved(true);
    }

    #[test]
    fn many_snoozes_take_bounded_memory_and_all_wake_in_order() {
        let (mut running, mut stored) = (TimerQueue::new(), RowMap::new());
        assert_eq!(running.pop(&stored, 0, 0).unwrap(), None);
        for n in 1..=COUNT {
            running.put(at(2 * n), 0, WAKE);
        }
        running.put(at(2 * COUNT + 1), 0, TimerRow::Sweep);
        checkpoint(&mut running, &mut stored);

        for mut queue in [running, TimerQueue::new()] {
            let mut rows = stored.clone();
            assert_eq!(queue.pop(&rows, 0, 0).unwrap(), None);
            assert_eq!(queue.all().unwrap().count(), WAKES_KEPT + 1, "timers of other kinds stay in memory");
            assert_eq!(queue.size(Size::Cached), queue.size(Size::Recounted));

            // Both changes are among the timers that are not in memory.
            queue.remove(at(COUNT), 0);
            queue.put(at(COUNT + 1), 0, WAKE);
            let expected = (1..=COUNT).map(|n| if 2 * n == COUNT { COUNT + 1 } else { 2 * n });
            for due_ms in expected.chain([2 * COUNT + 1]) {
                assert!(queue.next_ms().is_some_and(|next_ms| next_ms <= due_ms));
                assert_eq!(queue.pop(&rows, u64::MAX, 0).unwrap().map(|(due, _)| due), Some(at(due_ms)));
                if due_ms > COUNT && due_ms.is_multiple_of(5_000) {
                    checkpoint(&mut queue, &mut rows);
                    assert!(queue.all().unwrap().count() <= WAKES_KEPT + 1);
                }
            }
            assert_eq!(queue.next_ms(), None);
        }
    }
}
