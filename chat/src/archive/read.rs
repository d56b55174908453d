//! Makes the archive objects that the caller has loaded available to a read.
//! Invariant: `into_lost` returns exactly the lost objects that the read requested.

use crate::archive::Archived;
use crate::state::rows::{Rows, RowsError};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The rows for one read, with the objects that were loaded so far.
pub struct WithObjects<'a> {
    rows: &'a dyn Rows,
    objects: &'a BTreeMap<String, Archived>,
    lost: RefCell<BTreeSet<String>>,
}

impl<'a> WithObjects<'a> {
    pub fn new(rows: &'a dyn Rows, objects: &'a BTreeMap<String, Archived>) -> WithObjects<'a> {
        WithObjects { rows, objects, lost: RefCell::default() }
    }

    /// Returns the names of the lost objects that the read requested.
    pub fn into_lost(self) -> BTreeSet<String> {
        self.lost.into_inner()
    }
}

impl Rows for WithObjects<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError> {
        self.rows.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), RowsError> {
        self.rows.scan(prefix, from, reverse, visit)
    }

    fn archived(&self, object: &str) -> Option<Archived> {
        let loaded = self.objects.get(object).cloned();
        if matches!(loaded, Some(Archived::Lost)) {
            self.lost.borrow_mut().insert(object.to_owned());
        }
        loaded
    }
}
