//! Fills the table of one data shard: first with the stored rows, then by applying newer log entries.
//! Invariant: entries are applied by the same rules as on a running node.

use super::OfflineError;
use crate::raft::state_machine::RowChanges;
use crate::shard::TableRows;
use chat::Reply;
#[expect(clippy::disallowed_types, reason = "restoring a backup")]
use chat::UnguardedReads;
use proto::codec::{self, Frozen};
use proto::ids::{SessionId, ShardId};
use proto::log::command::{Batch, Command, Party};
use proto::peer::{AppliedRow, LogPoint};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::StateTable;

/// Bytes of rows that are written at once.
const WRITE_BYTES: usize = 4 << 20;
/// Changed state is written as rows once it has this many bytes.
const DIRTY_BYTES_MAX: usize = 16 << 20;

/// When a session was erased, relative to the backup that is restored. A visitor can return after an erasure, and their
/// later messages must be kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Erasure {
    /// After the backup had finished. Everything in the backup is erased.
    After,
    /// While the backup ran, at this time in milliseconds since 1970.
    During(u64),
    /// Before the backup started, at this time. The erasure may have been unfinished when the shard was read.
    Before(u64),
    /// At an unknown time. The session is erased unless the backup shows an erasure of it.
    Unknown,
}

/// What a restore did with an erased session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErasureOutcome {
    /// The backup holds no events of the session that are not erased.
    Unchanged,
    Erased,
    /// The backup holds events from after the erasure, and they are kept.
    Kept,
}

/// A data shard that is being filled.
pub struct ShardBuilder {
    pub id: ShardId,
    pub(super) table: Arc<StateTable>,
    /// The sessions whose erasure was repeated.
    pub(super) erased: Vec<SessionId>,
    shards: u32,
    rows: RowChanges,
    bytes: usize,
    state: Option<chat::Shard>,
}

impl ShardBuilder {
    pub(super) fn new(id: ShardId, shards: u32, table: Arc<StateTable>) -> ShardBuilder {
        ShardBuilder { id, table, erased: Vec::new(), shards, rows: Vec::new(), bytes: 0, state: None }
    }

    /// Adds one row unchanged.
    /// # Errors
    /// `Storage` when the disk is full or the row is too large.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), OfflineError> {
        self.bytes += key.len() + value.len();
        self.rows.push((key.to_vec(), Some(value.to_vec())));
        if self.bytes >= WRITE_BYTES { self.write_rows() } else { Ok(()) }
    }

    /// Applies one log entry. Call it after the last row, in the order of the log. Blank entries and membership changes
    /// are skipped.
    /// # Errors
    /// `Shard` if the entry or a row cannot be decoded.
    pub fn replay(&mut self, body: &[u8]) -> Result<(), OfflineError> {
        if body.first() != Some(&Batch::TAG) {
            return Ok(());
        }
        let batch: Batch = codec::decode(body).map_err(|error| OfflineError::of(self.id, error))?;
        self.with_state(|state, rows| {
            batch.commands.into_iter().try_for_each(|command| state.apply(rows, batch.now_ms, command).map(drop))
        })
    }

    /// Repeats the erasure of a session. Call it after the last row.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn erase(&mut self, session: SessionId, erasure: Erasure, now_ms: u64) -> Result<ErasureOutcome, OfflineError> {
        self.erased.push(session);
        self.write_rows()?;
        let (id, rows) = (self.id, TableRows(&self.table));
        let failed = |error: chat::ApplyError| OfflineError::of(id, error);
        let state = match &mut self.state {
            Some(state) => state,
            None => self.state.insert(chat::Shard::open(id, self.shards, &rows).map_err(failed)?),
        };
        let Some(view) = state.session(&rows, session).map_err(failed)? else { return Ok(ErasureOutcome::Unchanged) };
        // `None`: all events are erased.
        let before_ms = match erasure {
            Erasure::After => None,
            Erasure::During(at_ms) if state.last_event_ms(&rows, session).map_err(failed)? <= at_ms => None,
            Erasure::During(at_ms) | Erasure::Before(at_ms) => Some(at_ms),
            Erasure::Unknown => (view.erased > 0).then_some(0),
        };
        let has_events = state.unerased_before(&rows, session, u64::MAX).map_err(failed)?.is_some();
        let mut outcome = if has_events { ErasureOutcome::Kept } else { ErasureOutcome::Unchanged };
        loop {
            let Some(view) = state.session(&rows, session).map_err(failed)? else { return Ok(outcome) };
            let upto = match before_ms {
                Some(before_ms) => state.unerased_before(&rows, session, before_ms).map_err(failed)?,
                None => Some(view.head),
            };
            let Some(upto) = upto else { return Ok(outcome) };
            outcome = ErasureOutcome::Erased;
            if view.open.is_some() {
                let reason = chat::ERASURE_REASON.to_owned();
                let close = Command::CloseIfUnchanged { session, by: Party::System, seen: view.head, reason };
                state.apply(&rows, now_ms, close).map_err(failed)?;
                continue;
            }
            match state.apply(&rows, now_ms, Command::Erase { session, upto, forget: true }).map_err(failed)?.reply {
                Reply::Sent { seq, .. } if seq >= view.head => return Ok(outcome),
                // One command erases only a limited number of events, so repeat it.
                Reply::Sent { .. } => {}
                other => return Err(OfflineError::of(id, format!("{session} cannot be erased: {other:?}"))),
            }
        }
    }

    /// Repeats the erasure of people's emails in other customers' threads. `erasures` has the entries of the erasure
    /// list, where the hash of an address takes the place of a session. Returns the number of changed threads.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn erase_participants(
        &mut self,
        erasures: &BTreeMap<SessionId, Erasure>,
        now_ms: u64,
    ) -> Result<u64, OfflineError> {
        if erasures.is_empty() {
            return Ok(0);
        }
        let erased_ms = |address: u128| match erasures.get(&SessionId(address))? {
            Erasure::After => Some(u64::MAX),
            Erasure::During(at_ms) | Erasure::Before(at_ms) => Some(*at_ms),
            Erasure::Unknown => None,
        };
        self.with_state(|state, rows| state.repeat_participant_erasures(rows, now_ms, erased_ms))
    }

    /// Reads or changes the shard's state. Call it after the last row.
    pub(super) fn with_state<T>(
        &mut self,
        work: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> Result<T, chat::ApplyError>,
    ) -> Result<T, OfflineError> {
        self.write_rows()?;
        let (id, rows) = (self.id, TableRows(&self.table));
        let failed = |error: chat::ApplyError| OfflineError::of(id, error);
        let state = match &mut self.state {
            Some(state) => state,
            None => self.state.insert(chat::Shard::open(id, self.shards, &rows).map_err(failed)?),
        };
        let result = work(state, &rows).map_err(failed)?;
        if state.dirty_bytes() >= DIRTY_BYTES_MAX {
            self.write_state()?;
        }
        Ok(result)
    }

    /// Writes all rows and changes to the table.
    pub(super) fn flush(&mut self) -> Result<(), OfflineError> {
        self.write_rows()?;
        self.write_state()
    }

    fn write_rows(&mut self) -> Result<(), OfflineError> {
        if self.rows.is_empty() {
            return Ok(());
        }
        self.bytes = 0;
        Ok(self.table.checkpoint(std::mem::take(&mut self.rows), placeholder_header())?)
    }

    fn write_state(&mut self) -> Result<(), OfflineError> {
        let Some(state) = &mut self.state else { return Ok(()) };
        let rows = state.begin_checkpoint();
        let rows = state.index_backfill().prepend_to(&TableRows(&self.table), rows);
        let rows = rows.map_err(|error| storage::StorageError::Corrupt { what: error.to_string() })?;
        // The rows of the backup are already in the new database. The node scrubs them soon after it starts.
        let erased = [state.erased_prefixes(true), state.erased_prefixes(false)].concat();
        let erasures = [(storage::Erasure::default(), erased)];
        let written = self.table.checkpoint_erasing(rows, placeholder_header(), &erasures);
        state.end_checkpoint(written.is_ok());
        state.evict(DIRTY_BYTES_MAX);
        Ok(written?)
    }
}

/// A placeholder for the header until the shard is complete.
fn placeholder_header() -> Vec<u8> {
    codec::encode(&AppliedRow::default())
}

/// The log position of a shard that starts empty.
pub(super) const EMPTY_SHARD_POSITION: LogPoint = LogPoint { term: 1, index: 1 };

#[cfg(test)]
#[path = "shard_builder_tests.rs"]
mod tests;
