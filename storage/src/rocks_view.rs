//! A point-in-time view of the database that can outlive the call that created it.
//! Invariant: the database stays open as long as the view exists.

use std::sync::Arc;

use rocksdb::{DB, Snapshot};

use crate::engine::{Family, View, Visit};
use crate::error::StorageError;
use crate::rocks::{Families, from_rocks, read_options, scan, scan_back};

/// A RocksDB snapshot together with the database it belongs to.
pub(crate) struct RocksView {
    /// Borrows from `db`, so it is declared and therefore dropped before it.
    snapshot: Snapshot<'static>,
    db: Arc<DB>,
}

impl RocksView {
    #[allow(unsafe_code)]
    pub(crate) fn new(db: Arc<DB>) -> RocksView {
        let snapshot = db.snapshot();
        // SAFETY: only the lifetime changes. The snapshot borrows the `DB` inside the `Arc`, whose address never
        // changes and which this struct keeps alive: `db` is private, never replaced, and dropped after `snapshot`
        // because fields drop in the order of their declaration. `snapshot` is private and no method hands it, or a
        // borrow of it, out.
        let snapshot = unsafe { std::mem::transmute::<Snapshot<'_>, Snapshot<'static>>(snapshot) };
        RocksView { snapshot, db }
    }
}

impl View for RocksView {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let handle = Families::of(&self.db).handle(family);
        self.snapshot.get_cf(handle, key).map_err(|error| from_rocks("read", &error))
    }

    fn scan(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        if from >= to {
            return Ok(());
        }
        let handle = Families::of(&self.db).handle(family);
        let mut options = read_options(from, to);
        // Snapshots and backups read every row once, which would evict what live traffic needs.
        options.fill_cache(false);
        scan(self.snapshot.raw_iterator_cf_opt(handle, options), from, visit)
    }

    fn scan_and_cache(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        if from >= to {
            return Ok(());
        }
        let handle = Families::of(&self.db).handle(family);
        scan(self.snapshot.raw_iterator_cf_opt(handle, read_options(from, to)), from, visit)
    }

    fn scan_back(&self, family: Family, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), StorageError> {
        if from >= to {
            return Ok(());
        }
        let handle = Families::of(&self.db).handle(family);
        scan_back(self.snapshot.raw_iterator_cf_opt(handle, read_options(from, to)), visit)
    }
}
