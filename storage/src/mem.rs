//! An in-memory database for tests, on a simulated disk that can lose data, fail and fill up.
//! Invariant: `durable` contains exactly what a power cut would leave, as [`Durability`] promises.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::batch::{Batch, Op};
use crate::engine::{Durability, Engine, Family, NotCached, View, Visit};
use crate::error::StorageError;
use crate::mem_disk::{Disk, MemFile};

type Rows = BTreeMap<Vec<u8>, Bytes>;

#[derive(Debug, Clone, Default)]
struct Families {
    rows: [Rows; Family::ALL.len()],
}

impl Families {
    fn apply(&mut self, batch: &Batch) {
        for op in batch.ops() {
            match op {
                Op::Put { family, key, value } => {
                    self.rows[family as usize].insert(key.to_vec(), Bytes::copy_from_slice(value));
                }
                Op::Delete { family, key } => {
                    self.rows[family as usize].remove(key);
                }
                Op::DeleteRange { family, from, to } => {
                    let deleted: Vec<Vec<u8>> = self.range(family, from, to).map(|(key, _)| key.clone()).collect();
                    for key in deleted {
                        self.rows[family as usize].remove(&key);
                    }
                }
            }
        }
    }

    /// Like [`Families::apply`], but only for rows of some families.
    fn apply_to(&mut self, batch: &Batch, includes: impl Fn(Family) -> bool) {
        self.apply(&filter_families(batch, includes));
    }

    fn bytes(&self) -> usize {
        self.rows.iter().flatten().map(|(key, value)| key.len() + value.len()).sum()
    }

    fn range(&self, family: Family, from: &[u8], to: &[u8]) -> impl DoubleEndedIterator<Item = (&Vec<u8>, &Bytes)> {
        // An inverted range makes `BTreeMap` panic; RocksDB finds nothing in it.
        self.rows[family as usize].range::<[u8], _>((Bound::Included(from), Bound::Excluded(to.max(from))))
    }
}

impl View for Families {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        Ok(self.rows[family as usize].get(key).map(|value| value.to_vec()))
    }

    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        let _ = self.range(family, from, to).try_for_each(|(key, value)| visit(key, value));
        Ok(())
    }

    fn scan_back(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        let _: ControlFlow<()> = self.range(family, from, to).rev().try_for_each(|(key, value)| visit(key, value));
        Ok(())
    }
}

#[derive(Debug, Default)]
struct Inner {
    live: Arc<Families>,
    /// The rows that are known to be on the disk. Its state rows are those of the last flush; `tail` has the later
    /// ones.
    durable: Families,
    /// Batches since the last flush that change state rows, and all batches that no sync has covered yet.
    tail: Vec<(Batch, Durability)>,
    capacity_bytes: Option<usize>,
}

impl Inner {
    /// Marks all batches so far as covered by a sync.
    fn mark_synced(&mut self) {
        for (batch, durability) in &mut self.tail {
            if *durability == Durability::Logged {
                *durability = Durability::Synced;
                self.durable.apply_to(batch, |family| family != Family::State);
            }
        }
        self.tail.retain(|(batch, _)| touches_state(batch));
    }

    /// Returns the rows that survive a power cut: all synced batches, the first `logged` unsynced batches, and the
    /// state rows that a background flush would have written after the first `flushed` batches.
    fn survivors(&self, logged: usize, flushed: usize) -> Families {
        let mut left = self.durable.clone();
        let mut unsynced = 0;
        for (number, (batch, durability)) in self.tail.iter().enumerate() {
            let in_log = match durability {
                Durability::Synced => true,
                Durability::Logged => {
                    unsynced += 1;
                    unsynced <= logged
                }
                Durability::Buffered => false,
            };
            if in_log && *durability == Durability::Logged {
                left.apply_to(batch, |family| family != Family::State);
            }
            if in_log || number < flushed {
                left.apply_to(batch, |family| family == Family::State);
            }
        }
        left
    }
}

/// Returns the operations of a batch that affect the selected families.
fn filter_families(batch: &Batch, includes: impl Fn(Family) -> bool) -> Batch {
    let mut part = Batch::new();
    for op in batch.ops() {
        match op {
            Op::Put { family, key, value } if includes(family) => part.put(family, key, value),
            Op::Delete { family, key } if includes(family) => part.delete(family, key),
            Op::DeleteRange { family, from, to } if includes(family) => part.delete_range(family, from, to),
            _ => {}
        }
    }
    part
}

fn touches_state(batch: &Batch) -> bool {
    batch.ops().any(|op| match op {
        Op::Put { family, .. } | Op::Delete { family, .. } | Op::DeleteRange { family, .. } => family == Family::State,
    })
}

/// The in-memory database. Share it in an `Arc`. [`MemEngine::restart`] returns what the next process would find.
#[derive(Debug)]
pub struct MemEngine {
    inner: Mutex<Inner>,
    file: MemFile,
    scrub_bytes: Mutex<u64>,
    hurry_changes: Mutex<Vec<bool>>,
}

impl Default for MemEngine {
    fn default() -> MemEngine {
        let file = MemFile { bytes: Arc::default(), disk: Arc::default() };
        MemEngine { inner: Mutex::default(), file, scrub_bytes: Mutex::new(0), hurry_changes: Mutex::default() }
    }
}

impl MemEngine {
    /// An empty database on an empty disk.
    #[must_use]
    pub fn new() -> Arc<MemEngine> {
        Arc::new(MemEngine::default())
    }

    /// Drops every `Logged` batch that was not synced and every `Buffered` one that was not flushed, like a power cut
    /// together with kill -9. The handle then belongs to the restarted machine, with power and without pending faults.
    pub fn crash(&self) {
        let mut inner = self.inner.lock();
        let left = inner.survivors(0, 0);
        inner.tail.clear();
        inner.live = Arc::new(left.clone());
        inner.durable = left;
        *self.file.disk.lock() = Disk::default();
    }

    /// Like [`MemEngine::crash`], but returns the restarted machine as a new engine. This handle stays without power,
    /// so that threads of the "killed process" can no longer change the disk.
    #[must_use]
    pub fn restart(&self) -> Arc<MemEngine> {
        self.restart_with(&mut |_| 0)
    }

    /// Like [`MemEngine::restart`], but some writes that were not durable may survive. `choose(n)` returns how many of
    /// the next `n` batches survive, from 0 to `n`. It is called twice: for batches in the write-ahead log, and for
    /// batches whose state rows were flushed early.
    #[must_use]
    pub fn restart_with(&self, choose: &mut dyn FnMut(usize) -> usize) -> Arc<MemEngine> {
        let inner = self.inner.lock();
        let logged = inner.tail.iter().filter(|(_, durability)| *durability == Durability::Logged).count();
        let (logged, flushed) = (choose(logged), choose(inner.tail.len()));
        self.restarted_from(&inner, inner.survivors(logged, flushed))
    }

    /// Like [`MemEngine::restart`], but simulates kill -9 without a power cut. All writes survive except those that
    /// were only in the memory of the process. `choose` returns how many of those were flushed early.
    #[must_use]
    pub fn restart_killed(&self, choose: &mut dyn FnMut(usize) -> usize) -> Arc<MemEngine> {
        let inner = self.inner.lock();
        let flushed = choose(inner.tail.len());
        self.restarted_from(&inner, inner.survivors(usize::MAX, flushed))
    }

    fn restarted_from(&self, inner: &Inner, durable: Families) -> Arc<MemEngine> {
        let mut disk = self.file.disk.lock();
        disk.syncs_left = Some(0);
        let next =
            Inner { live: Arc::new(durable.clone()), durable, tail: Vec::new(), capacity_bytes: inner.capacity_bytes };
        let file = MemFile { bytes: Arc::new(Mutex::new(self.file.read())), disk: Arc::default() };
        Arc::new(MemEngine { inner: Mutex::new(next), file, ..MemEngine::default() })
    }

    /// Sets the estimated size of every scrub.
    pub fn set_scrub_bytes(&self, bytes: u64) {
        *self.scrub_bytes.lock() = bytes;
    }

    /// The arguments of all calls of [`Engine::hurry_compactions`], oldest first.
    #[must_use]
    pub fn hurry_changes(&self) -> Vec<bool> {
        self.hurry_changes.lock().clone()
    }

    /// Makes the next sync of the database or the watermark file fail. The data that it should have synced is lost in a
    /// crash.
    pub fn fail_next_sync(&self) {
        self.file.disk.lock().fail_next_sync = true;
    }

    /// After `syncs` more successful syncs of the database or the watermark file, every access fails until the next
    /// crash or restart.
    pub fn power_off_after(&self, syncs: u64) {
        self.file.disk.lock().syncs_left = Some(syncs);
    }

    /// Like [`MemEngine::power_off_after`], but the interrupted write is torn: a batch may or may not be stored, and a
    /// slot of the watermark file is stored partially.
    pub fn tear_after(&self, syncs: u64) {
        let mut disk = self.file.disk.lock();
        (disk.syncs_left, disk.is_write_torn) = (Some(syncs), true);
    }

    /// Number of syncs of the database and the watermark file so far.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.file.disk.lock().syncs
    }

    /// Makes writes fail with `NoSpace` when keys and values would exceed `bytes`. `None` removes the limit.
    pub fn set_capacity(&self, bytes: impl Into<Option<usize>>) {
        self.inner.lock().capacity_bytes = bytes.into();
    }

    /// Total size of all keys and values, in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.inner.lock().live.bytes()
    }

    /// Flips the lowest bit of the last byte of a stored row, live and durable. Returns false when the row does not
    /// exist.
    pub fn flip_bit(&self, family: Family, key: &[u8]) -> bool {
        let mut inner = self.inner.lock();
        let flip = |families: &mut Families| {
            let Some(value) = families.rows[family as usize].get_mut(key) else { return false };
            let mut bytes = value.to_vec();
            let Some(last) = bytes.last_mut() else { return false };
            *last ^= 1;
            *value = Bytes::from(bytes);
            true
        };
        let live = flip(Arc::make_mut(&mut inner.live));
        // The row must also be damaged after a restart, wherever it is stored.
        let left = inner.survivors(0, usize::MAX);
        inner.durable = left;
        inner.tail.retain(|(_, durability)| *durability == Durability::Logged);
        flip(&mut inner.durable) || live
    }

    /// Deletes all rows but keeps the watermark file, as if someone had deleted the database.
    pub fn wipe_rows(&self) {
        let mut inner = self.inner.lock();
        inner.live = Arc::default();
        inner.durable = Families::default();
        inner.tail.clear();
    }

    /// Deletes the watermark file but keeps the rows.
    pub fn wipe_watermarks(&self) {
        self.file.bytes.lock().clear();
    }

    pub(crate) fn file(&self) -> MemFile {
        self.file.clone()
    }

    fn live(&self) -> Result<Arc<Families>, StorageError> {
        self.file.disk.lock().check_power()?;
        Ok(self.inner.lock().live.clone())
    }
}

impl View for MemEngine {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        self.live()?.get(family, key)
    }

    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        self.live()?.scan(family, from, to, visit)
    }

    fn scan_back(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        self.live()?.scan_back(family, from, to, visit)
    }
}

impl Engine for MemEngine {
    fn scrub_bytes(&self, _: &[Vec<u8>]) -> Result<u64, StorageError> {
        Ok(*self.scrub_bytes.lock())
    }

    fn hurry_compactions(&self, is_on: bool) -> Result<(), StorageError> {
        self.hurry_changes.lock().push(is_on);
        Ok(())
    }

    fn get_cached(&self, _: Family, _: &[u8]) -> Result<Option<Vec<u8>>, NotCached> {
        Err(NotCached)
    }

    fn write_ref(&self, batch: &Batch, durability: Durability) -> Result<(), StorageError> {
        check_families(batch, durability)?;
        let mut inner = self.inner.lock();
        if let Some(capacity) = inner.capacity_bytes
            && inner.live.bytes() + batch.bytes() > capacity
        {
            return Err(StorageError::NoSpace { cause: format!("capacity of {capacity} bytes") });
        }
        if let Err(error) = self.file.disk.lock().check_write(durability) {
            if error.is_torn {
                inner.tail.push((batch.clone(), Durability::Logged));
            }
            return Err(error.cause);
        }
        // The live rows change even when the sync fails: readers may see the data, although it may not be on the disk.
        Arc::make_mut(&mut inner.live).apply(batch);
        match durability {
            Durability::Buffered | Durability::Logged => inner.tail.push((batch.clone(), durability)),
            Durability::Synced => {
                self.file.disk.lock().sync()?;
                inner.mark_synced();
                inner.durable.apply_to(batch, |family| family != Family::State);
                if touches_state(batch) {
                    inner.tail.push((batch.clone(), Durability::Synced));
                }
            }
        }
        Ok(())
    }

    fn flush_state(&self) -> Result<(), StorageError> {
        let mut inner = self.inner.lock();
        self.file.disk.lock().sync()?;
        let rows = inner.live.rows[Family::State as usize].clone();
        inner.durable.rows[Family::State as usize] = rows;
        inner.tail.retain(|(_, durability)| *durability == Durability::Logged);
        for (batch, _) in &mut inner.tail {
            *batch = filter_families(batch, |family| family != Family::State);
        }
        Ok(())
    }

    fn release_memory(&self) -> Result<(), StorageError> {
        // This engine stores everything in memory, so there is nothing to release.
        Ok(())
    }

    fn adapt_to_load(&self, _: std::time::Duration) -> Result<(), StorageError> {
        Ok(())
    }

    fn extend_wal(&self) -> Result<(), StorageError> {
        Ok(())
    }

    fn view(&self) -> Arc<dyn View> {
        self.inner.lock().live.clone()
    }

    fn bytes_of(&self, family: Family, from: &[u8], to: &[u8]) -> u64 {
        let mut bytes = 0;
        let counted = self.scan(family, from, to, &mut |key, value| {
            bytes += (key.len() + value.len()) as u64;
            ControlFlow::Continue(())
        });
        if counted.is_ok() { bytes } else { 0 }
    }
}

/// Refuses a buffered batch with log or meta rows, because it would not be in the write-ahead log.
pub(crate) fn check_families(batch: &Batch, durability: Durability) -> Result<(), StorageError> {
    let outside = |op: Op<'_>| match op {
        Op::Put { family, .. } | Op::Delete { family, .. } | Op::DeleteRange { family, .. } => family != Family::State,
    };
    if durability == Durability::Buffered && batch.ops().any(outside) {
        return Err(StorageError::invalid("a buffered batch may only touch the state family"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(engine: &MemEngine, family: Family, key: &[u8], durability: Durability) -> Result<(), StorageError> {
        let mut batch = Batch::new();
        batch.put(family, key, b"v");
        engine.write(batch, durability)
    }

    fn has(engine: &MemEngine, family: Family, key: &[u8]) -> bool {
        engine.get(family, key).unwrap().is_some()
    }

    #[test]
    fn crash_loses_unsynced_writes() {
        let engine = MemEngine::new();
        put(&engine, Family::Log, b"early", Durability::Logged).unwrap();
        put(&engine, Family::Log, b"synced", Durability::Synced).unwrap();
        put(&engine, Family::Log, b"late", Durability::Logged).unwrap();
        engine.crash();
        assert!(has(&engine, Family::Log, b"early") && has(&engine, Family::Log, b"synced"));
        assert!(!has(&engine, Family::Log, b"late"));
    }

    #[test]
    fn crash_loses_unflushed_state() {
        let engine = MemEngine::new();
        put(&engine, Family::State, b"a", Durability::Buffered).unwrap();
        engine.flush_state().unwrap();
        put(&engine, Family::State, b"b", Durability::Buffered).unwrap();
        put(&engine, Family::Log, b"l", Durability::Synced).unwrap();
        let engine = engine.restart();
        assert!(has(&engine, Family::State, b"a") && !has(&engine, Family::State, b"b"));
    }

    #[test]
    fn sync_fault_fires_once_and_a_full_disk_stays_full() {
        let engine = MemEngine::new();
        engine.fail_next_sync();
        assert!(matches!(put(&engine, Family::Log, b"a", Durability::Synced), Err(StorageError::Io { .. })));
        put(&engine, Family::Log, b"b", Durability::Synced).unwrap();
        engine.set_capacity(4);
        assert!(matches!(put(&engine, Family::Log, b"c", Durability::Synced), Err(StorageError::NoSpace { .. })));
        engine.power_off_after(0);
        assert!(engine.get(Family::Log, b"b").is_err());
        engine.crash();
        assert!(!has(&engine, Family::Log, b"a") && has(&engine, Family::Log, b"b"));
        assert!(matches!(put(&engine, Family::Meta, b"a", Durability::Buffered), Err(StorageError::Invalid { .. })));
    }

    #[test]
    fn a_view_does_not_change() {
        let engine = MemEngine::new();
        put(&engine, Family::Log, b"a", Durability::Synced).unwrap();
        let view = engine.view();
        put(&engine, Family::Log, b"b", Durability::Synced).unwrap();
        let mut seen = Vec::new();
        let visit: Visit<'_> = &mut |key, _| {
            seen.push(key.to_vec());
            ControlFlow::Continue(())
        };
        view.scan(Family::Log, b"", b"z", visit).unwrap();
        assert_eq!(seen, [b"a"]);
        view.scan(Family::Log, b"z", b"a", &mut |_, _| panic!("an inverted range is empty")).unwrap();
    }
}
