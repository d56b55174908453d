//! Write-back caches, which track the values that are in memory, that have changed, and that a checkpoint is writing.
//! Invariant: an unwritten value is never dropped.

use crate::state::checkpointed::{Checkpoint, Checkpointed, Size, TableRow};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Deref;

/// The state of a cached value relative to its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum DirtyState {
    #[default]
    Clean,
    Dirty,
    /// The current checkpoint contains this value.
    Writing,
    /// The current checkpoint contains an older value.
    Rewritten,
}

impl DirtyState {
    /// Records a change. Returns true if the value must be added to the next checkpoint's list.
    pub(crate) fn touch(&mut self) -> bool {
        let (next, is_newly_dirty) = match self {
            DirtyState::Clean => (DirtyState::Dirty, true),
            DirtyState::Writing => (DirtyState::Rewritten, true),
            DirtyState::Dirty => (DirtyState::Dirty, false),
            DirtyState::Rewritten => (DirtyState::Rewritten, false),
        };
        *self = next;
        is_newly_dirty
    }

    /// Begins a checkpoint. Returns true if it must contain the value.
    pub(crate) fn begin(&mut self) -> bool {
        let dirty = *self == DirtyState::Dirty;
        if dirty {
            *self = DirtyState::Writing;
        }
        dirty
    }

    /// Ends a checkpoint.
    pub(crate) fn end(&mut self, written: bool) {
        *self = match (*self, written) {
            (DirtyState::Writing, true) | (DirtyState::Clean, _) => DirtyState::Clean,
            _ => DirtyState::Dirty,
        };
    }

    pub(crate) fn is_clean(self) -> bool {
        self == DirtyState::Clean
    }
}

/// The approximate size of a cached value in memory, in bytes. It must be computed in O(1).
pub(crate) trait MemorySize {
    fn bytes(&self) -> usize;
    /// True if the value can be dropped as soon as it is clean: a deleted row, or one that is too large to keep.
    fn is_droppable(&self) -> bool {
        false
    }
}

/// A row that may be absent. `None` means that it must be deleted, or that there is none.
impl<T: MemorySize> MemorySize for Option<T> {
    fn bytes(&self) -> usize {
        self.as_ref().map_or(0, MemorySize::bytes)
    }
    fn is_droppable(&self) -> bool {
        self.is_none()
    }
}

/// The overhead of a cached value: key, map entry and dirty state.
const SLOT_BYTES: usize = 64;
/// The estimated size of a changed value's row, without its contents.
const ROW_BYTES: usize = 256;

struct Slot<V> {
    value: V,
    dirty_state: DirtyState,
    last_used: u64,
}

/// Cached values by key. Lists of changed keys make the cost of a checkpoint depend on the changes, not on the size of
/// the cache.
pub(crate) struct Table<K, V> {
    slots: BTreeMap<K, Slot<V>>,
    tracker: ChangeTracker<K>,
}

struct ChangeTracker<K> {
    dirty: Vec<K>,
    writing: Vec<K>,
    bytes: usize,
    dirty_bytes: usize,
    writing_bytes: usize,
}

/// A cached value in use. Dropping this handle updates the byte counts.
pub(crate) struct EntryGuard<'a, K: Copy + Ord, V: MemorySize> {
    key: K,
    slot: &'a mut Slot<V>,
    tracker: &'a mut ChangeTracker<K>,
    before: usize,
}

impl<K: Copy + Ord, V: MemorySize> EntryGuard<'_, K, V> {
    /// Returns the value for modification, and marks it for the next checkpoint.
    pub(crate) fn change(&mut self) -> &mut V {
        if self.slot.dirty_state.touch() {
            self.tracker.dirty.push(self.key);
            self.tracker.dirty_bytes += ROW_BYTES;
        }
        &mut self.slot.value
    }

    /// Returns the value for loading more of it from rows, without marking it as changed.
    pub(crate) fn fill(&mut self) -> &mut V {
        &mut self.slot.value
    }
}

impl<K: Copy + Ord, V: MemorySize> Deref for EntryGuard<'_, K, V> {
    type Target = V;
    fn deref(&self) -> &V {
        &self.slot.value
    }
}

impl<K: Copy + Ord, V: MemorySize> Drop for EntryGuard<'_, K, V> {
    fn drop(&mut self) {
        let after = self.slot.value.bytes();
        self.tracker.bytes = (self.tracker.bytes + after).saturating_sub(self.before);
        if !self.slot.dirty_state.is_clean() {
            self.tracker.dirty_bytes += after.saturating_sub(self.before);
        }
    }
}

impl<K: Copy + Ord, V: MemorySize> Table<K, V> {
    pub(crate) fn new() -> Self {
        let tracker =
            ChangeTracker { dirty: Vec::new(), writing: Vec::new(), bytes: 0, dirty_bytes: 0, writing_bytes: 0 };
        Table { slots: BTreeMap::new(), tracker }
    }

    pub(crate) fn peek(&self, key: &K) -> Option<&V> {
        self.slots.get(key).map(|slot| &slot.value)
    }

    /// Returns the value for changes that affect neither its row nor its size.
    pub(crate) fn peek_mut(&mut self, key: &K) -> Option<&mut V> {
        self.slots.get_mut(key).map(|slot| &mut slot.value)
    }

    /// The cached values from `from` on, in ascending order.
    pub(crate) fn range(&self, from: K) -> impl Iterator<Item = (&K, &V)> {
        self.slots.range(from..).map(|(key, slot)| (key, &slot.value))
    }

    /// Returns the values whose current state is not written yet. A value may appear twice.
    pub(crate) fn unwritten(&self) -> impl Iterator<Item = (&K, &V)> {
        let keys = self.tracker.dirty.iter().chain(&self.tracker.writing);
        keys.filter_map(|key| self.slots.get_key_value(key)).map(|(key, slot)| (key, &slot.value))
    }

    /// Returns the value for `key`, loading it if it is not cached. Returns `None` if `load` finds none.
    pub(crate) fn hold<E>(
        &mut self,
        key: K,
        tick: u64,
        load: impl FnOnce() -> Result<Option<V>, E>,
    ) -> Result<Option<EntryGuard<'_, K, V>>, E> {
        let slot = match self.slots.entry(key) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let Some(value) = load()? else { return Ok(None) };
                self.tracker.bytes += SLOT_BYTES + value.bytes();
                entry.insert(Slot { value, dirty_state: DirtyState::Clean, last_used: tick })
            }
        };
        slot.last_used = tick;
        let before = slot.value.bytes();
        Ok(Some(EntryGuard { key, slot, tracker: &mut self.tracker, before }))
    }

    /// Sets the value, without reading its row.
    pub(crate) fn put(&mut self, key: K, tick: u64, value: V) {
        self.tracker.bytes += value.bytes();
        let slot = match self.slots.entry(key) {
            Entry::Occupied(entry) => {
                let slot = entry.into_mut();
                self.tracker.bytes = self.tracker.bytes.saturating_sub(slot.value.bytes());
                slot.value = value;
                slot
            }
            Entry::Vacant(entry) => {
                self.tracker.bytes += SLOT_BYTES;
                entry.insert(Slot { value, dirty_state: DirtyState::Clean, last_used: tick })
            }
        };
        slot.last_used = tick;
        if slot.dirty_state.touch() {
            self.tracker.dirty.push(key);
            self.tracker.dirty_bytes += ROW_BYTES;
        }
    }

    /// Caches a value from its row, unless a newer one is cached.
    pub(crate) fn fill(&mut self, key: K, tick: u64, value: V) {
        self.slots.entry(key).or_insert_with(|| {
            self.tracker.bytes += SLOT_BYTES + value.bytes();
            Slot { value, dirty_state: DirtyState::Clean, last_used: tick }
        });
    }

    /// Passes every changed value to `save`.
    pub(crate) fn begin_checkpoint(&mut self, mut save: impl FnMut(K, &mut V)) {
        self.tracker.writing = std::mem::take(&mut self.tracker.dirty);
        self.tracker.writing_bytes = std::mem::take(&mut self.tracker.dirty_bytes);
        for key in &self.tracker.writing {
            let slot = self.slots.get_mut(key).expect("a changed value is never dropped");
            if slot.dirty_state.begin() {
                save(*key, &mut slot.value);
            }
        }
    }

    /// Passes every value of the finished checkpoint to `saved`, which may free the data that was written.
    pub(crate) fn end_checkpoint(&mut self, written: bool, mut saved: impl FnMut(&mut V)) {
        for key in std::mem::take(&mut self.tracker.writing) {
            let slot = self.slots.get_mut(&key).expect("a value being written is never dropped");
            let before = slot.value.bytes();
            if !written && slot.dirty_state == DirtyState::Writing {
                self.tracker.dirty.push(key);
            }
            slot.dirty_state.end(written);
            saved(&mut slot.value);
            self.tracker.bytes = (self.tracker.bytes + slot.value.bytes()).saturating_sub(before);
            if slot.dirty_state.is_clean() && slot.value.is_droppable() {
                self.tracker.bytes = self.tracker.bytes.saturating_sub(SLOT_BYTES + slot.value.bytes());
                self.slots.remove(&key);
            }
        }
        let writing_bytes = std::mem::take(&mut self.tracker.writing_bytes);
        if !written {
            self.tracker.dirty_bytes += writing_bytes;
        }
    }

    /// Drops clean values that were last used at `last_used` or before.
    pub(crate) fn drop_unused(&mut self, last_used: u64, dropped: impl FnMut(K)) {
        self.drop_clean(|_, slot| slot.last_used <= last_used, dropped);
    }

    /// Drops the clean values that match.
    pub(crate) fn drop_matching(&mut self, is_match: impl Fn(&K, &V) -> bool) {
        self.drop_clean(|key, slot| is_match(key, &slot.value), |_| ());
    }

    fn drop_clean(&mut self, is_match: impl Fn(&K, &Slot<V>) -> bool, mut dropped: impl FnMut(K)) {
        let bytes = &mut self.tracker.bytes;
        self.slots.retain(|key, slot| {
            let keep = !slot.dirty_state.is_clean() || !is_match(key, slot);
            if !keep {
                *bytes = bytes.saturating_sub(SLOT_BYTES + slot.value.bytes());
                dropped(*key);
            }
            keep
        });
    }
}

impl<K: Copy + Ord, V: MemorySize + TableRow<K>> Checkpointed for Table<K, V> {
    fn save(&mut self, checkpoint: &mut Checkpoint) {
        self.begin_checkpoint(|key, value| value.write(key, checkpoint));
    }

    fn saved(&mut self, written: bool) {
        self.end_checkpoint(written, |value| value.written(written));
    }

    fn size(&self, kind: Size) -> usize {
        match kind {
            Size::Cached => self.tracker.bytes,
            Size::Dirty => self.tracker.dirty_bytes,
            #[cfg(test)]
            Size::Recounted => self.slots.values().map(|slot| SLOT_BYTES + slot.value.bytes()).sum(),
        }
    }

    fn evictable(&self, uses: &mut Vec<(u64, usize)>) {
        if V::IS_EVICTABLE {
            let clean = self.slots.values().filter(|slot| slot.dirty_state.is_clean());
            uses.extend(clean.map(|slot| (slot.last_used, SLOT_BYTES + slot.value.bytes())));
        }
    }

    fn evict_until(&mut self, last_used: u64) {
        if V::IS_EVICTABLE {
            self.drop_unused(last_used, |_| ());
        }
    }
}
