//! Tracks unreferenced archive objects: those that are being written, and those that must be deleted.
//! Invariant: an object is tracked from before it is written until it is referenced, or until the archive has confirmed
//! its deletion.

use crate::apply::{Shard, Work};
use crate::limits::ARCHIVE_RANGES_MAX;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::cache::{MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, ObjectRow, Rows};
use crate::state::state_hash::Note;
use proto::ids::SessionId;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// The session of an object, and the hash of its name.
pub(crate) type ObjectKey = (SessionId, u128);
/// Unreferenced objects. `None` marks an object that was deleted or is referenced again.
pub(crate) type Objects = Table<ObjectKey, Option<ObjectRow>>;

/// An archive object that may exist but is not referenced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrphanObject {
    pub session: SessionId,
    pub name: String,
    /// When it entered this state according to the log's clock, in milliseconds since 1970.
    pub since_ms: u64,
    /// True if it must be deleted. Otherwise it is being written, or its writer failed.
    pub is_dropped: bool,
}

impl MemorySize for ObjectRow {
    fn bytes(&self) -> usize {
        size_of::<ObjectRow>() + self.name.len()
    }
}

impl Shard {
    /// Tracks objects that are about to be written.
    pub(crate) fn begin_objects(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        objects: Vec<String>,
    ) -> Result<Reply, ApplyError> {
        if objects.is_empty() || objects.len() > ARCHIVE_RANGES_MAX {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        for name in &objects {
            // An object that is marked for deletion could be deleted after it was written again.
            if self.object(rows, id, name)?.is_some_and(|known| known.is_dropped) {
                return Ok(Reply::Rejected(Rejection::Changed));
            }
        }
        for name in objects {
            journal_object(&mut self.work, id, &name, 1);
            let row = ObjectRow { since_ms: self.work.clock_ms, is_dropped: false, name };
            self.objects.put((id, xxh3_128(row.name.as_bytes())), self.work.tick, Some(row));
        }
        Ok(Reply::Done)
    }

    /// Whether the session's events or files are stored in this object.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn refers_to_object(&self, rows: &dyn Rows, id: SessionId, name: &str) -> Result<bool, ApplyError> {
        let holds_events = self.archived(rows, id)?.iter().flat_map(|range| &range.object).any(|one| one.name == name);
        let files = self.attachments.find(rows, id, |row| row.objects.iter().any(|one| one.name == name))?;
        Ok(holds_events || !files.is_empty())
    }

    /// Replies `Done` if the object is referenced or is being written.
    pub(crate) fn confirm_used(&self, rows: &dyn Rows, id: SessionId, name: &str) -> Result<Reply, ApplyError> {
        let is_being_written = self.object(rows, id, name)?.is_some_and(|known| !known.is_dropped);
        let is_used = self.refers_to_object(rows, id, name)? || is_being_written;
        Ok(if is_used { Reply::Done } else { Reply::Rejected(Rejection::Changed) })
    }

    /// Marks an object for deletion, because it is no longer referenced.
    pub(crate) fn drop_object(&mut self, id: SessionId, name: String) {
        drop_object(&mut self.objects, &mut self.work, id, name);
    }

    /// Stops tracking an object, because it is referenced or was deleted.
    pub(crate) fn untrack_object(&mut self, id: SessionId, name: &str) {
        self.objects.put((id, xxh3_128(name.as_bytes())), self.work.tick, None);
    }

    pub(crate) fn object(&self, rows: &dyn Rows, id: SessionId, name: &str) -> Result<Option<ObjectRow>, ApplyError> {
        let key = (id, xxh3_128(name.as_bytes()));
        match self.objects.peek(&key) {
            Some(known) => Ok(known.clone()),
            None => rows::read(rows, "object", &keys::object(key)),
        }
    }

    /// Returns up to `limit` objects that may exist but are not referenced.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn orphan_objects(&self, rows: &dyn Rows, limit: usize) -> Result<Vec<OrphanObject>, ApplyError> {
        self.orphan_objects_from(rows, None, limit)
    }

    /// Like [`Shard::orphan_objects`], starting at an object that an earlier call returned.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn orphan_objects_from(
        &self,
        rows: &dyn Rows,
        from: Option<&OrphanObject>,
        limit: usize,
    ) -> Result<Vec<OrphanObject>, ApplyError> {
        let from = from.map_or((SessionId(0), 0), |object| (object.session, xxh3_128(object.name.as_bytes())));
        let mut found: BTreeMap<ObjectKey, ObjectRow> = BTreeMap::new();
        let mut failure = None;
        rows.scan(keys::OBJECTS, Some(&keys::object(from)[..]), false, &mut |key, value| {
            match (keys::read_object(key), rows::decode::<ObjectRow>("object", value)) {
                // An entry in memory is newer than its row.
                (Some(key), Ok(row)) if self.objects.peek(&key).is_none() => drop(found.insert(key, row)),
                (Some(_), Ok(_)) => {}
                (_, Err(error)) => failure = Some(error),
                (None, Ok(_)) => failure = Some(rows::corrupt("object", "its key is too short")),
            }
            failure.is_none() && found.len() < limit
        })?;
        if let Some(error) = failure {
            return Err(error);
        }
        let in_memory = self.objects.range(from).filter_map(|(key, row)| Some((*key, row.clone()?)));
        found.extend(in_memory.take(limit));
        let to_orphan = |((session, _), row): (ObjectKey, ObjectRow)| OrphanObject {
            session,
            name: row.name,
            since_ms: row.since_ms,
            is_dropped: row.is_dropped,
        };
        Ok(found.into_iter().take(limit).map(to_orphan).collect())
    }

    /// True if the archive has, or may have, any objects of this shard.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn has_archived(&self, rows: &dyn Rows) -> Result<bool, ApplyError> {
        let mut found = self.sessions.range(SessionId(0)).any(|(_, session)| session.log.archived.last() > 0);
        rows.scan(keys::ARCHIVED, None, false, &mut |_, _| {
            found = true;
            false
        })?;
        Ok(found || self.attachments.has_moved(rows)? || !self.orphan_objects(rows, 1)?.is_empty())
    }
}

/// Marks an object for deletion, because it is no longer referenced.
pub(crate) fn drop_object(objects: &mut Objects, work: &mut Work, id: SessionId, name: String) {
    journal_object(work, id, &name, 4);
    let row = ObjectRow { since_ms: work.clock_ms, is_dropped: true, name };
    objects.put((id, xxh3_128(row.name.as_bytes())), work.tick, Some(row));
}

pub(crate) fn journal_object(work: &mut Work, id: SessionId, name: &str, operation: u64) {
    work.journal.note_session(Note::Archive, id, &[operation, xxh3_64(name.as_bytes())]);
}
