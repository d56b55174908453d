//! Reads a replica's rows as they were at one moment.
//! Invariant: later checkpoints and snapshot installations do not change what a view returns.

use std::sync::Arc;

use crate::engine::{Family, View, Visit};
use crate::error::StorageError;
use crate::keys::{STATE_PREFIX_LEN, prefix_end};

/// The rows of one replica at one moment. It keeps deleted rows on the disk, so drop it soon.
pub struct StateView {
    pub(crate) view: Arc<dyn View>,
    /// The start of every key of the replica's current generation.
    pub(crate) prefix: Vec<u8>,
}

impl StateView {
    /// The value of a row.
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        self.view.get(Family::State, &self.full_key(key))
    }

    /// Visits the rows whose keys start with `prefix`, beginning with the key `from` (inclusive).
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: Visit<'_>,
    ) -> Result<(), StorageError> {
        // The header has the empty key, and is not a row.
        let first = self.full_key(if prefix.is_empty() { &[0][..] } else { prefix });
        let end = prefix_end(&self.full_key(prefix));
        let mut step = |key: &[u8], value: &[u8]| visit(&key[STATE_PREFIX_LEN..], value);
        match (from.map(|from| self.full_key(from)), reverse) {
            (None, false) => self.view.scan_and_cache(Family::State, &first, &end, &mut step),
            (Some(from), false) => self.view.scan_and_cache(Family::State, &from.max(first), &end, &mut step),
            (None, true) => self.view.scan_back(Family::State, &first, &end, &mut step),
            (Some(mut after), true) => {
                // The end of a scan is exclusive.
                after.push(0);
                self.view.scan_back(Family::State, &first, &after.min(end), &mut step)
            }
        }
    }

    fn full_key(&self, key: &[u8]) -> Vec<u8> {
        [self.prefix.as_slice(), key].concat()
    }
}

#[cfg(test)]
mod tests {
    use crate::{MemEngine, StateTable};
    use proto::ids::ReplicaId;
    use std::ops::ControlFlow;

    #[test]
    fn view_scans_both_ways_and_ignores_later_checkpoints() {
        let (table, _) = StateTable::open(MemEngine::new(), ReplicaId(1)).unwrap();
        let put = |key: &str| (key.as_bytes().to_vec(), Some(vec![1]));
        table.checkpoint(["a1", "b1", "b2", "b3", "c1"].map(put).to_vec(), vec![9]).unwrap();
        let view = table.view();
        table.checkpoint(vec![put("b4"), (b"b1".to_vec(), None)], vec![9]).unwrap();
        let keys = |prefix: &str, from: Option<&str>, reverse: bool| {
            let mut found = Vec::new();
            let mut visit = |key: &[u8], _: &[u8]| {
                found.push(String::from_utf8_lossy(key).into_owned());
                ControlFlow::Continue(())
            };
            view.scan(prefix.as_bytes(), from.map(str::as_bytes), reverse, &mut visit).unwrap();
            found.join(" ")
        };
        assert_eq!(keys("", None, false), "a1 b1 b2 b3 c1");
        assert_eq!(keys("b", Some("b2"), false), "b2 b3");
        assert_eq!(keys("b", None, true), "b3 b2 b1");
        assert_eq!(keys("b", Some("b2"), true), "b2 b1");
        assert_eq!((view.get(b"b1").unwrap(), view.get(b"b4").unwrap()), (Some(vec![1]), None));
    }
}
