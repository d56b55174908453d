//! Applies a shard's log entries with the rules of `chat`, and collects their effects.
//! Invariant: only a leading replica publishes effects, after apply and in log order.

use super::Shard;
use crate::raft::state_machine::RowChanges;
use crate::raft::types::Applied;
use crate::raft::{Halt, Machine};
use bytes::Bytes;
use chat::Effect;
use parking_lot::Mutex;
use proto::codec;
use proto::ids::ShardId;
use proto::log::command::Batch;
use proto::peer::LogPoint;
use proto::testing::mutants::Mutant;
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
use storage::{NotCached, StateTable, StateView, StorageError};

/// Bytes of unchanged sessions that stay in memory, per shard.
const CACHE_BYTES_MAX: usize = 48 << 20;
/// State that no command has used for this long is evicted, even when the cache is small. Using it again costs a disk
/// read.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the cache is scanned for unused state. Each scan visits everything in memory.
const SCAN_INTERVAL: Duration = Duration::from_secs(10);

/// The chat state machine of one shard.
pub struct ShardMachine {
    id: ShardId,
    shards: u32,
    table: Arc<StateTable>,
    state: Mutex<chat::Shard>,
    /// The state's ticks and when each was taken, oldest first. They show how long state has been unused.
    ticks: Mutex<VecDeque<(Instant, u64)>>,
    effects: Mutex<Vec<Effect>>,
    leading: AtomicBool,
    shard: OnceLock<Weak<Shard>>,
}

/// Lets the rules of `chat` read the rows of a state table.
pub(crate) struct TableRows<'a>(pub &'a StateTable);

impl chat::Rows for TableRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, chat::RowsError> {
        self.0.get(key).map_err(|error| chat::RowsError(error.to_string()))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), chat::RowsError> {
        let mut step = |key: &[u8], value: &[u8]| {
            if visit(key, value) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let scanned = if reverse {
            self.0.scan_back_prefix(prefix, from, usize::MAX, &mut step)
        } else {
            self.0.scan_prefix(prefix, from, usize::MAX, &mut step)
        };
        scanned.map_err(|error| chat::RowsError(error.to_string()))
    }
}

/// The rows of a state table at one moment.
pub struct RowsView(StateView);

impl chat::Rows for RowsView {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, chat::RowsError> {
        self.0.get(key).map_err(|error| chat::RowsError(error.to_string()))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), chat::RowsError> {
        let mut step = |key: &[u8], value: &[u8]| {
            if visit(key, value) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        self.0.scan(prefix, from, reverse, &mut step).map_err(|error| chat::RowsError(error.to_string()))
    }
}

/// Like [`TableRows`], for async tasks: rows that are not cached are read from disk while the runtime moves other tasks
/// to other threads.
struct InPlaceRows<'a>(TableRows<'a>);

impl chat::Rows for InPlaceRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, chat::RowsError> {
        let TableRows(table) = self.0;
        table.get_cached(key).or_else(|NotCached| crate::blocking::in_place(|| self.0.get(key)))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), chat::RowsError> {
        crate::blocking::in_place(|| self.0.scan(prefix, from, reverse, visit))
    }
}

impl ShardMachine {
    /// # Errors
    /// `Halt` if the header row cannot be decoded.
    pub fn open(id: ShardId, shards: u32, table: Arc<StateTable>) -> Result<Arc<Self>, Halt> {
        let state = open_state(id, shards, &table)?;
        Ok(Arc::new(ShardMachine {
            id,
            shards,
            table,
            state: Mutex::new(state),
            ticks: Mutex::default(),
            effects: Mutex::default(),
            leading: AtomicBool::new(false),
            shard: OnceLock::new(),
        }))
    }

    pub(super) fn attach(&self, shard: Weak<Shard>) {
        // A machine belongs to one shard, so only the first call sets it.
        let _ = self.shard.set(shard);
    }

    /// The number of data shards in the cluster.
    pub(super) fn shards(&self) -> u32 {
        self.shards
    }

    pub(super) fn set_leading(&self, leading: bool) {
        self.leading.store(leading, Ordering::Release);
        if leading && Mutant::DedupeForgotten.is_on() {
            self.state.lock().evict(0);
        }
        if !leading {
            self.effects.lock().clear();
        }
    }

    pub(super) fn with_state<T>(&self, read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> T) -> T {
        read(&mut self.state.lock(), &TableRows(&self.table))
    }

    pub(super) fn detach<T>(&self, copy: impl FnOnce(&chat::Shard) -> T) -> (T, RowsView) {
        let state = self.state.lock();
        (copy(&state), RowsView(self.table.view()))
    }

    /// Like [`ShardMachine::with_state`], on an async task. The runtime moves its other tasks away only when this one
    /// has to wait, for the state or for the disk: moving them costs more than most reads.
    pub(super) fn peek<T>(&self, read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> T) -> T {
        let mut state = self.state.try_lock().unwrap_or_else(|| crate::blocking::in_place(|| self.state.lock()));
        read(&mut state, &InPlaceRows(TableRows(&self.table)))
    }

    /// Applies a batch. Outcomes of an entry that was proposed here go back to the proposer with their effects. Effects
    /// of an earlier leader's entry are sent by `round_done`.
    fn apply_batch(&self, batch: Batch, proposed_here: bool) -> Result<Applied, Halt> {
        let started = Instant::now();
        let mut state = self.state.lock();
        let rows = InPlaceRows(TableRows(&self.table));
        let leading = self.leading.load(Ordering::Acquire);
        let mut outcomes = Vec::with_capacity(if proposed_here { batch.commands.len() } else { 0 });
        let halt = |error: chat::ApplyError| Halt(error.to_string());
        for command in batch.commands {
            if proposed_here {
                outcomes.push(state.apply(&rows, batch.now_ms, command).map_err(halt)?);
            } else if leading {
                let outcome = state.apply(&rows, batch.now_ms, command).map_err(halt)?;
                self.effects.lock().extend(outcome.effects);
            } else {
                state.apply_as_follower(&rows, batch.now_ms, command).map_err(halt)?;
            }
        }
        drop(state);
        let took = started.elapsed();
        if proposed_here {
            // The effects of earlier entries must be sent first.
            self.round_done();
        }
        Ok(Applied::Shard { outcomes, took })
    }
}

fn open_state(id: ShardId, shards: u32, table: &StateTable) -> Result<chat::Shard, Halt> {
    chat::Shard::open(id, shards, &TableRows(table)).map_err(|error| Halt(error.to_string()))
}

impl Machine for ShardMachine {
    fn apply(&self, at: LogPoint, body: &Bytes, proposed_here: bool) -> Result<Applied, Halt> {
        let batch: Batch =
            codec::decode(body).map_err(|error| Halt(format!("entry {} of {}: {error}", at.index, self.id)))?;
        self.apply_batch(batch, proposed_here)
    }

    fn round_done(&self) {
        let effects = std::mem::take(&mut *self.effects.lock());
        if effects.is_empty() {
            return;
        }
        if let Some(shard) = self.shard.get().and_then(Weak::upgrade) {
            shard.publish_effects(None, effects.into_iter().map(|effect| (None, effect)).collect());
        }
    }

    fn begin_checkpoint(&self) -> RowChanges {
        self.state.lock().begin_checkpoint()
    }

    fn complete_checkpoint(&self, rows: RowChanges) -> Result<RowChanges, StorageError> {
        let backfill = self.state.lock().index_backfill();
        backfill
            .prepend_to(&TableRows(&self.table), rows)
            .map_err(|error| StorageError::Corrupt { what: error.to_string() })
    }

    fn erased_prefixes(&self, is_urgent: bool) -> Vec<Vec<u8>> {
        self.state.lock().erased_prefixes(is_urgent)
    }

    fn end_checkpoint(&self, written: bool) {
        let mut state = self.state.lock();
        state.end_checkpoint(written);
        state.evict(CACHE_BYTES_MAX);
    }

    fn reload(&self) -> Result<(), Halt> {
        self.ticks.lock().clear();
        *self.state.lock() = open_state(self.id, self.shards, &self.table)?;
        Ok(())
    }

    fn dirty_bytes(&self) -> usize {
        self.state.lock().dirty_bytes()
    }

    fn drop_idle(&self) {
        let mut ticks = self.ticks.lock();
        let now = Instant::now();
        if ticks.back().is_some_and(|(at, _)| now.duration_since(*at) < SCAN_INTERVAL) {
            return;
        }
        let mut state = self.state.lock();
        ticks.push_back((now, state.tick()));
        if now.duration_since(ticks[0].0) >= IDLE_TIMEOUT {
            state.evict_unused(ticks[0].1);
            ticks.pop_front();
        }
    }
}
