//! Holds this node's replica of the meta state and notifies its watchers.
//! Invariant: watchers see a state only after it was applied.

use super::state::MetaState;
use crate::raft::state_machine::RowChanges;
use crate::raft::types::Applied;
use crate::raft::{Halt, Machine};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::codec;
use proto::log::command::{MetaBatch, MetaCommand};
use proto::peer::LogPoint;
use proto::version::{Versions, version_text};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::StateTable;
use tokio::sync::watch;

/// The state machine of the meta group.
pub struct MetaMachine {
    table: Arc<StateTable>,
    state: Mutex<MetaState>,
    checkpoint_keys: Mutex<Vec<Vec<u8>>>,
    /// Whether content was erased since the last checkpoint began. The next field is true if the current checkpoint
    /// includes an erasure.
    has_erased: AtomicBool,
    checkpoint_erases: AtomicBool,
    changed: watch::Sender<u64>,
}

impl MetaMachine {
    /// # Errors
    /// `Halt` if a row cannot be decoded.
    pub fn open(table: Arc<StateTable>) -> Result<Arc<Self>, Halt> {
        let state = load(&table)?;
        Ok(Arc::new(MetaMachine {
            table,
            state: Mutex::new(state),
            checkpoint_keys: Mutex::default(),
            has_erased: AtomicBool::new(false),
            checkpoint_erases: AtomicBool::new(false),
            changed: watch::channel(0).0,
        }))
    }

    /// Reads this replica's current state.
    pub fn with<T>(&self, read: impl FnOnce(&MetaState) -> T) -> T {
        read(&self.state.lock())
    }

    /// Notifies after every round of applied entries.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }
}

/// Halts the replica if this build does not support the active version.
fn check_version(state: &MetaState) -> Result<(), Halt> {
    match &state.cluster {
        Some(row) if row.version > Versions::SUPPORTED.max => Err(Halt(version_text(row.version))),
        _ => Ok(()),
    }
}

fn load(table: &StateTable) -> Result<MetaState, Halt> {
    let mut state = MetaState::default();
    let mut failed = None;
    table
        .scan_prefix(&[], None, usize::MAX, &mut |key, value| match state.load(key, value) {
            Ok(()) => ControlFlow::Continue(()),
            Err(halt) => {
                failed = Some(halt);
                ControlFlow::Break(())
            }
        })
        .map_err(|error| Halt(error.to_string()))?;
    check_version(&state)?;
    failed.map_or(Ok(state), Err)
}

impl Machine for MetaMachine {
    fn apply(&self, at: LogPoint, body: &Bytes, _proposed_here: bool) -> Result<Applied, Halt> {
        let batch: MetaBatch =
            codec::decode(body).map_err(|error| Halt(format!("entry {} of meta: {error}", at.index)))?;
        let mut state = self.state.lock();
        let apply = |command: MetaCommand| {
            self.has_erased.fetch_or(state.is_erasure(&command), Ordering::Relaxed);
            state.apply(batch.now_ms, command)
        };
        let replies = batch.commands.into_iter().map(apply).collect();
        check_version(&state)?;
        Ok(Applied::Meta(replies))
    }

    fn round_done(&self) {
        self.changed.send_modify(|version| *version += 1);
    }

    fn begin_checkpoint(&self) -> RowChanges {
        let changes = self.state.lock().take_changes();
        *self.checkpoint_keys.lock() = changes.iter().map(|(key, _)| key.clone()).collect();
        self.checkpoint_erases.store(self.has_erased.swap(false, Ordering::Relaxed), Ordering::Relaxed);
        changes
    }

    /// The state is small, so all of it is scrubbed.
    fn erased_prefixes(&self, is_urgent: bool) -> Vec<Vec<u8>> {
        if is_urgent && self.checkpoint_erases.load(Ordering::Relaxed) { vec![Vec::new()] } else { Vec::new() }
    }

    fn end_checkpoint(&self, written: bool) {
        let keys = std::mem::take(&mut *self.checkpoint_keys.lock());
        if !written {
            self.has_erased.fetch_or(self.checkpoint_erases.load(Ordering::Relaxed), Ordering::Relaxed);
            self.state.lock().mark_dirty(keys.into_iter());
        }
    }

    fn reload(&self) -> Result<(), Halt> {
        *self.state.lock() = load(&self.table)?;
        self.round_done();
        Ok(())
    }

    fn dirty_bytes(&self) -> usize {
        self.state.lock().dirty_bytes()
    }
}
