//! Stores the state rows of one replica, and replaces them when a snapshot is installed.
//! Invariant: the rows and the header are always from the same point in time, even after a crash, because they change
//! in one batch of one family. A snapshot is first stored under a new generation and flushed, and then one synced write
//! switches to it.
//!
//! A crash loses what was buffered since the last flush, and the caller replays it from the Raft log after the header's
//! applied index. So the log may be purged only up to the applied index of a header that was written before
//! [`crate::Engine::flush_state`].

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;
use proto::ids::ReplicaId;
use proto::testing::failpoints::FailPoint;
use proto::testing::mutants::Mutant;

use crate::batch::Batch;
use crate::engine::{Durability, Engine, Family, NotCached, View, Visit};
use crate::error::StorageError;
use crate::keys::{STATE_PREFIX_LEN, Tag, meta_key, prefix_end, state_end, state_generation, state_prefix};
use crate::row_format::{decode_state_pointer, decode_term_starts, encode_state_pointer, encode_term_starts};
use crate::scrub::{Erasure, detect_rollback, header_hash_key, mark_dropped, put_header_hash, put_mark};
use crate::snapshot::{StateSnapshot, decode_chunk};
use crate::state_view::StateView;

/// Longest row key, in bytes. The shortest has one byte.
pub const ROW_KEY_BYTES_MAX: usize = 1024;

/// Longest row value and longest header, in bytes.
pub const ROW_VALUE_BYTES_MAX: usize = 16 << 20;

/// Number of terms whose first entry a replica remembers.
const TERM_STARTS_MAX: usize = 128;

/// The state rows of one replica.
pub struct StateTable {
    engine: Arc<dyn Engine>,
    replica: ReplicaId,
    /// Locked for writing only while the table switches to a snapshot.
    generation: RwLock<u32>,
    installing: AtomicBool,
}

impl StateTable {
    /// Opens the rows of `replica` and returns them with the last header; `None` for a new replica. Deletes the rows of
    /// an interrupted installation. The caller checks that the header's applied index is not below the log's purge
    /// point.
    /// # Errors
    /// `Io`; `Corrupt` when the pointer row is damaged: rebuild the replica.
    pub fn open(
        engine: Arc<dyn Engine>,
        replica: ReplicaId,
    ) -> Result<(Arc<StateTable>, Option<Vec<u8>>), StorageError> {
        let pointer = engine.get(Family::Meta, &meta_key(replica, Tag::StatePointer))?;
        let generation = pointer.map_or(Ok(0), |row| decode_state_pointer(&row))?;
        delete_others(&*engine, replica, generation)?;
        let header = engine.get(Family::State, &state_prefix(replica, generation))?;
        if let Some(header) = &header {
            detect_rollback(&*engine, replica, header)?;
        }
        let table =
            StateTable { engine, replica, generation: RwLock::new(generation), installing: AtomicBool::new(false) };
        Ok((Arc::new(table), header))
    }

    /// The approximate size of the rows on the disk, in bytes.
    pub fn bytes(&self) -> u64 {
        self.engine.bytes_of(Family::State, &state_prefix(self.replica, 0), &state_end(self.replica))
    }

    /// The number of snapshots that this replica has installed.
    pub fn generation(&self) -> u32 {
        *self.generation.read()
    }

    /// The approximate size of a snapshot of the rows, in bytes. May wait for the disk.
    pub fn snapshot_bytes(&self) -> u64 {
        let prefix = state_prefix(self.replica, self.generation());
        self.engine.raw_bytes_of(Family::State, &prefix, &prefix_end(&prefix))
    }

    /// The `(index, term)` of the first entry of the latest terms that this replica has applied, in ascending order.
    /// They outlast the purge of the log, but are not part of a snapshot. May wait for the disk.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn term_starts(&self) -> Result<Vec<(u64, u64)>, StorageError> {
        let row = self.engine.get(Family::Meta, &meta_key(self.replica, Tag::TermStarts))?;
        row.map_or(Ok(Vec::new()), |row| decode_term_starts(&row))
    }

    /// Adds to [`StateTable::term_starts`]. The change is on the disk when the call returns. Calls must not overlap.
    /// # Errors
    /// `Io`, `NoSpace`, `Corrupt`.
    pub fn add_term_starts(&self, new: &[(u64, u64)]) -> Result<(), StorageError> {
        if new.is_empty() {
            return Ok(());
        }
        let mut starts = self.term_starts()?;
        // After a crash, entries are applied again.
        let last = starts.last().copied();
        starts.extend(new.iter().copied().filter(|start| Some(*start) > last));
        let row = encode_term_starts(&starts[starts.len().saturating_sub(TERM_STARTS_MAX)..]);
        let mut batch = Batch::new();
        batch.put(Family::Meta, &meta_key(self.replica, Tag::TermStarts), &row);
        self.engine.write(batch, Durability::Synced)
    }

    /// Deletes all rows of a replica. The change is on the disk when the call returns. No [`StateTable`] of the replica
    /// may be in use.
    /// # Errors
    /// `Io`, `NoSpace`.
    pub fn destroy(engine: &dyn Engine, replica: ReplicaId) -> Result<(), StorageError> {
        let mut batch = Batch::new();
        batch.delete_range(Family::State, &state_prefix(replica, 0), &state_end(replica));
        batch.delete(Family::Meta, &meta_key(replica, Tag::StatePointer));
        batch.delete(Family::Meta, &meta_key(replica, Tag::TermStarts));
        batch.delete(Family::State, &header_hash_key(replica));
        mark_dropped(&mut batch, engine, replica, &replica.0.to_be_bytes());
        engine.write(batch, Durability::Synced)
    }

    /// The value of a row.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let generation = self.generation.read();
        self.engine.get(Family::State, &full_key(self.replica, *generation, key))
    }

    /// The value of a row, without waiting for the disk.
    /// # Errors
    /// `NotCached`: call [`StateTable::get`] instead.
    pub fn get_cached(&self, key: &[u8]) -> Result<Option<Vec<u8>>, NotCached> {
        // The switch to a snapshot holds this lock while it syncs.
        let generation = self.generation.try_read().ok_or(NotCached)?;
        self.engine.get_cached(Family::State, &full_key(self.replica, *generation, key))
    }

    /// Visits up to `limit` rows whose keys start with `prefix`, in ascending order, beginning with the key `from`
    /// (inclusive; `None`: the first). Keys are passed without the generation. Switching to a snapshot waits for the
    /// scan, so `visit` must be quick and must not call this table.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn scan_prefix(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        limit: usize,
        visit: Visit<'_>,
    ) -> Result<(), StorageError> {
        let generation = self.generation.read();
        let start = from.map_or(prefix, |from| from.max(prefix));
        let start = row_start(full_key(self.replica, *generation, start));
        let end = prefix_end(&full_key(self.replica, *generation, prefix));
        if limit == 0 {
            return Ok(());
        }
        self.engine.scan(Family::State, &start, &end, &mut limited(limit, visit))
    }

    /// Visits up to `limit` rows whose keys start with `prefix`, in descending order, beginning with the key `from`
    /// (inclusive; `None`: the last).
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn scan_back_prefix(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        limit: usize,
        visit: Visit<'_>,
    ) -> Result<(), StorageError> {
        let generation = self.generation.read();
        let start = row_start(full_key(self.replica, *generation, prefix));
        let mut end = prefix_end(&full_key(self.replica, *generation, prefix));
        if let Some(from) = from {
            // The smallest key after `from`, because the end of a scan is exclusive.
            let after = [&full_key(self.replica, *generation, from)[..], &[0]].concat();
            end = end.min(after);
        }
        if limit == 0 {
            return Ok(());
        }
        self.engine.scan_back(Family::State, &start, &end, &mut limited(limit, visit))
    }

    /// Sets (`Some`) and removes (`None`) rows and replaces the header, all in one step. The changes survive a crash
    /// after the next [`crate::Engine::flush_state`].
    /// # Errors
    /// `Invalid` for a key or value beyond its limit; `NoSpace`, `Io`.
    pub fn checkpoint(&self, rows: Vec<(Vec<u8>, Option<Vec<u8>>)>, header: Vec<u8>) -> Result<(), StorageError> {
        self.checkpoint_erasing(rows, header, &[])
    }

    /// Like [`StateTable::checkpoint`]. Each erasure comes with the key prefixes that [`crate::Scrub`] must cover.
    /// # Errors
    /// The errors of [`StateTable::checkpoint`].
    pub fn checkpoint_erasing(
        &self,
        mut rows: Vec<(Vec<u8>, Option<Vec<u8>>)>,
        header: Vec<u8>,
        erasures: &[(Erasure, Vec<Vec<u8>>)],
    ) -> Result<(), StorageError> {
        // RocksDB inserts ascending keys with fewer cache misses. The sort is stable, so a key's last change wins.
        rows.sort_by(|(one, _), (other, _)| one.cmp(other));
        let generation = self.generation.read();
        let key_bytes: usize = rows.iter().map(|(key, _)| STATE_PREFIX_LEN + key.len()).sum();
        let mut batch = Batch::with_capacity(rows.len() + 2, STATE_PREFIX_LEN + 16 + key_bytes);
        let mut key = state_prefix(self.replica, *generation).to_vec();
        put_header_hash(&mut batch, self.replica, &header);
        batch.put_owned(Family::State, &key, header);
        if Mutant::IndexApartFromState.is_on() {
            self.engine.write(std::mem::take(&mut batch), Durability::Buffered)?;
        }
        for (erasure, prefixes) in erasures.iter().filter(|(_, prefixes)| !prefixes.is_empty()) {
            put_mark(&mut batch, &*self.engine, (self.replica, key.as_slice()), *erasure, prefixes);
        }
        for (row_key, value) in rows {
            check_row(&row_key, value.as_deref().unwrap_or_default())?;
            key.truncate(STATE_PREFIX_LEN);
            key.extend_from_slice(&row_key);
            match value {
                Some(value) => batch.put_owned(Family::State, &key, value),
                None => batch.delete(Family::State, &key),
            }
        }
        self.engine.write(batch, Durability::Buffered)
    }

    /// Returns a snapshot of the current rows and header. Later checkpoints and installations do not change it.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn snapshot(&self) -> Result<StateSnapshot, StorageError> {
        let generation = self.generation.read();
        let view: Arc<dyn View> = self.engine.view();
        StateSnapshot::new(view, self.replica, *generation)
    }

    /// Returns a view of the current rows, for reads that must not see later checkpoints.
    pub fn view(&self) -> StateView {
        let generation = self.generation.read();
        StateView { view: self.engine.view(), prefix: state_prefix(self.replica, *generation).to_vec() }
    }

    /// Starts to receive a snapshot. The current rows stay readable until [`Installer::finish`].
    /// # Errors
    /// `Invalid` while another installer of this replica exists.
    pub fn install(self: &Arc<Self>) -> Result<Installer, StorageError> {
        if self.installing.swap(true, Ordering::AcqRel) {
            return Err(StorageError::invalid("another snapshot of this replica is being installed"));
        }
        let generation = self.generation.read().checked_add(1);
        let generation = generation.expect("four billion snapshots take longer than a replica lives");
        Ok(Installer { table: self.clone(), generation, finished: false })
    }
}

/// Receives a snapshot chunk by chunk. If it is dropped without [`Installer::finish`], it deletes what it has written.
pub struct Installer {
    table: Arc<StateTable>,
    generation: u32,
    finished: bool,
}

impl Installer {
    /// Writes the rows of a chunk that [`StateSnapshot::next_chunk`] created.
    /// # Errors
    /// `Corrupt` when the chunk is damaged or exceeds a limit: request it again. `NoSpace`, `Io`.
    pub fn put_chunk(&self, chunk: &[u8]) -> Result<(), StorageError> {
        let mut batch = Batch::new();
        let mut full = state_prefix(self.table.replica, self.generation).to_vec();
        decode_chunk(chunk, &mut |key, value| {
            check_row(key, value).map_err(|error| StorageError::corrupt(format!("snapshot chunk: {error}")))?;
            full.truncate(STATE_PREFIX_LEN);
            full.extend_from_slice(key);
            batch.put(Family::State, &full, value);
            Ok(())
        })?;
        self.table.engine.write(batch, Durability::Buffered)?;
        FailPoint::ChunkPut.pass();
        Ok(())
    }

    /// Replaces the table's rows and header with the received ones, durably and atomically, and deletes the old rows.
    /// # Errors
    /// `NoSpace`, `Io`: a restart finds either the old table or the new one.
    pub fn finish(mut self, header: Vec<u8>) -> Result<(), StorageError> {
        let table = self.table.clone();
        let mut rows = Batch::new();
        rows.put(Family::State, &state_prefix(table.replica, self.generation), &header);
        put_header_hash(&mut rows, table.replica, &header);
        table.engine.write(rows, Durability::Buffered)?;
        FailPoint::BeforeSnapshotFlush.pass();
        // Flush the rows before the pointer is written. After a crash, a pointer to lost rows would be an empty table.
        table.engine.flush_state()?;
        let mut flip = Batch::new();
        flip.put(Family::Meta, &meta_key(table.replica, Tag::StatePointer), &encode_state_pointer(self.generation));
        let mut generation = table.generation.write();
        // From this point, the new rows may be the durable ones even if the write returns an error, so they must not be
        // deleted.
        self.finished = true;
        FailPoint::BeforeFlip.pass();
        table.engine.write(flip, Durability::Synced)?;
        FailPoint::AfterFlip.pass();
        let old = std::mem::replace(&mut *generation, self.generation);
        drop(generation);
        delete_generation(&*table.engine, table.replica, old)
    }
}

impl Drop for Installer {
    fn drop(&mut self) {
        if !self.finished
            && let Err(error) = delete_generation(&*self.table.engine, self.table.replica, self.generation)
        {
            // The next `open` deletes them.
            tracing::warn!(replica = %self.table.replica, %error, "rows of an unfinished snapshot could not be deleted");
        }
        self.table.installing.store(false, Ordering::Release);
    }
}

/// Deletes all generations except `current`.
fn delete_others(engine: &dyn Engine, replica: ReplicaId, current: u32) -> Result<(), StorageError> {
    let above = current.checked_add(1).map_or_else(|| state_end(replica), |next| state_prefix(replica, next).to_vec());
    let ranges =
        [(state_prefix(replica, 0).to_vec(), state_prefix(replica, current).to_vec()), (above, state_end(replica))];
    for (from, to) in ranges {
        let mut leftover = None;
        engine.scan(Family::State, &from, &to, &mut |key, _| {
            leftover = state_generation(key);
            ControlFlow::Break(())
        })?;
        if let Some(generation) = leftover {
            tracing::info!(%replica, generation, "deleting the rows of an unfinished or replaced snapshot");
            let mut batch = Batch::new();
            batch.delete_range(Family::State, &from, &to);
            batch.delete(Family::State, &header_hash_key(replica));
            mark_dropped(&mut batch, engine, replica, &replica.0.to_be_bytes());
            engine.write(batch, Durability::Buffered)?;
        }
    }
    Ok(())
}

/// A buffered write is enough: if the rows reappear after a crash, the next `open` deletes them.
fn delete_generation(engine: &dyn Engine, replica: ReplicaId, generation: u32) -> Result<(), StorageError> {
    let prefix = state_prefix(replica, generation);
    let mut batch = Batch::new();
    batch.delete_range(Family::State, &prefix, &prefix_end(&prefix));
    mark_dropped(&mut batch, engine, replica, &prefix);
    engine.write(batch, Durability::Buffered)
}

fn full_key(replica: ReplicaId, generation: u32, key: &[u8]) -> Vec<u8> {
    let mut full = Vec::with_capacity(STATE_PREFIX_LEN + key.len());
    full.extend_from_slice(&state_prefix(replica, generation));
    full.extend_from_slice(key);
    full
}

/// Skips the header, whose key is only the prefix.
fn row_start(mut key: Vec<u8>) -> Vec<u8> {
    if key.len() == STATE_PREFIX_LEN {
        key.push(0);
    }
    key
}

fn limited<'a>(limit: usize, visit: Visit<'a>) -> impl FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a {
    let mut left = limit;
    move |key, value| {
        left -= 1;
        visit(&key[STATE_PREFIX_LEN..], value)?;
        if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

fn check_row(key: &[u8], value: &[u8]) -> Result<(), StorageError> {
    if key.is_empty() || key.len() > ROW_KEY_BYTES_MAX {
        return Err(StorageError::invalid(format!("a row key of {} bytes", key.len())));
    }
    if value.len() > ROW_VALUE_BYTES_MAX {
        return Err(StorageError::invalid(format!("a row value of {} bytes", value.len())));
    }
    Ok(())
}
