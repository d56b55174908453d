//! Reads and updates the references to archive objects in a shard that is being restored.
//! Invariant: a scan reflects every erasure that the restore has already reapplied.

use super::{OfflineError, ShardBuilder};
use crate::shard::TableRows;
use chat::{ObjectReference, ObjectScan};
use proto::ids::SessionId;
use proto::model::archive::ArchivedRange;

impl ShardBuilder {
    /// See [`chat::Shard::repeat_object_deletion`]. Call it after the last row.
    /// # Errors
    /// `Shard` if a row cannot be decoded.
    pub fn repeat_object_deletion(
        &mut self,
        session: SessionId,
        name: &str,
        successor: Option<ArchivedRange>,
        now_ms: u64,
    ) -> Result<(), OfflineError> {
        self.with_state(|state, rows| state.repeat_object_deletion(rows, now_ms, session, name, successor))
    }

    /// The next objects that the shard refers to; `None` after the last ones.
    /// # Errors
    /// `Shard` if a row cannot be decoded. `Storage`.
    pub fn next_objects(&mut self, scan: &mut ObjectScan) -> Result<Option<Vec<ObjectReference>>, OfflineError> {
        self.flush()?;
        scan.next_page(&TableRows(&self.table)).map_err(|error| OfflineError::of(self.id, error))
    }
}
