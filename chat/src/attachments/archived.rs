//! Records which attachments were moved to the archive, and which objects hold them. The node reads and writes the
//! objects.
//! Invariant: the bytes of a finished file are either in the shard or in objects that were read back successfully. An
//! outdated move changes nothing.

use crate::apply::Shard;
use crate::archive::orphans::journal_object;
use crate::attachments::{AttachmentKey, Attachments};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::cache::MemorySize;
use crate::state::keys;
use crate::state::rows::{self, AttachmentRow, Rows, StoredFileRow, UsageRow};
use crate::state::state_hash::Note;
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::model::archive::{FILE_PART_BYTES, FileObject};
use std::collections::{BTreeMap, BTreeSet};

/// The site, the time of the message, the session and the file.
pub(crate) type LocalFileKey = (SiteId, u64, SessionId, AttachmentId);

/// A file that can be moved to the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LocalFile {
    pub session: SessionId,
    pub file: AttachmentId,
    /// The size of the file and its thumbnail.
    pub bytes: u64,
    /// When it was sent in a message, in milliseconds since 1970.
    pub sent_ms: u64,
}

impl MemorySize for StoredFileRow {
    fn bytes(&self) -> usize {
        size_of::<StoredFileRow>()
    }
}

impl AttachmentRow {
    /// Returns the file's key in the list of locally stored files.
    pub(crate) fn local_key(&self, (session, id): AttachmentKey) -> LocalFileKey {
        (self.site, self.sent_ms, session, id)
    }

    pub(crate) fn objects_bytes(&self) -> usize {
        let object_bytes = |object: &FileObject| size_of::<FileObject>() + object.name.len() + 32 * object.parts.len();
        self.objects.iter().map(object_bytes).sum()
    }

    /// True if the file was sent in a message and its bytes are in the shard.
    fn is_movable(&self) -> bool {
        self.done.is_some() && self.seq.is_some() && self.objects.is_empty()
    }

    /// True if the objects match the file and its thumbnail, in this order.
    fn matches_objects(&self, objects: &[FileObject]) -> bool {
        let Some(done) = &self.done else { return false };
        let sizes: Vec<u64> =
            done.attachment.object_ranges().iter().map(|(_, range)| range.end - range.start).collect();
        let matches_size = |(object, bytes): (&FileObject, &u64)| {
            u64::from(object.bytes) == *bytes && object.parts.len() as u64 == bytes.div_ceil(FILE_PART_BYTES as u64)
        };
        let names: BTreeSet<&str> = objects.iter().map(|object| object.name.as_str()).collect();
        objects.len() == sizes.len() && names.len() == sizes.len() && objects.iter().zip(&sizes).all(matches_size)
    }
}

impl Attachments {
    /// Deletes the rows of the file's chunks.
    pub(crate) fn delete_chunks(&mut self, tick: u64, (session, id): AttachmentKey, row: &AttachmentRow) {
        for piece in &row.pieces {
            self.put_chunk(tick, (session, id, piece.variant, piece.number), None);
        }
    }

    /// True if the bytes of any file are in the archive.
    pub(crate) fn has_moved(&self, rows: &dyn Rows) -> Result<bool, ApplyError> {
        if self.usage.range(SiteId(0)).any(|(_, usage)| usage.moved > 0) {
            return Ok(true);
        }
        let mut found = Ok(false);
        rows.scan(keys::ATTACHMENT_USAGES, None, false, &mut |key, value| {
            let site = keys::site_of(key);
            found = match self.usage.peek(&site) {
                // An entry in memory is newer than its row.
                Some(_) => Ok(false),
                None => rows::decode::<UsageRow>("attachment usage", value).map(|usage| usage.moved > 0),
            };
            matches!(found, Ok(false))
        })?;
        found
    }
}

impl Shard {
    pub(crate) fn archive_begin_file(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        file: AttachmentId,
        objects: Vec<String>,
    ) -> Result<Reply, ApplyError> {
        // The objects of a moved file are in use. Announcing them again would eventually get them deleted.
        if !self.attachments.row(rows, (id, file))?.is_some_and(|row| row.is_movable()) {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        self.begin_objects(rows, id, objects)
    }

    pub(crate) fn archive_file_moved(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        file: AttachmentId,
        objects: Vec<FileObject>,
    ) -> Result<Reply, ApplyError> {
        let key = (id, file);
        let row = self.attachments.row(rows, key)?.filter(|row| row.is_movable() && row.matches_objects(&objects));
        let Some(mut row) = row else { return Ok(Reply::Rejected(Rejection::Changed)) };
        for object in &objects {
            if self.object(rows, id, &object.name)?.is_none_or(|known| known.is_dropped) {
                return Ok(Reply::Rejected(Rejection::Changed));
            }
        }
        let mut usage = self.attachments.usage(rows, row.site)?;
        usage.moved += 1;
        let tick = self.work.tick;
        self.work.journal.note_session(Note::Archive, id, &[5, (file.0 >> 64) as u64, file.0 as u64]);
        for object in &objects {
            journal_object(&mut self.work, id, &object.name, 6);
            self.untrack_object(id, &object.name);
        }
        self.attachments.delete_chunks(tick, key, &row);
        self.attachments.usage.put(row.site, tick, usage);
        self.attachments.local.put(row.local_key(key), tick, None);
        row.objects = objects;
        self.attachments.metadata.put(key, tick, Some(row));
        Ok(Reply::Done)
    }

    /// Returns up to `limit` locally stored files of a site that were sent by `upto_ms`, oldest first.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn local_files(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        upto_ms: u64,
        limit: usize,
    ) -> Result<Vec<LocalFile>, ApplyError> {
        let local = &self.attachments.local;
        let mut found: BTreeMap<LocalFileKey, StoredFileRow> = BTreeMap::new();
        let mut failure = None;
        rows.scan(&keys::local_files(site), None, false, &mut |key, value| {
            match (keys::read_local_file(key), rows::decode::<StoredFileRow>("here", value)) {
                (Some((sent_ms, _)), _) if sent_ms > upto_ms => return false,
                (Some((sent_ms, (session, file))), Ok(row)) => {
                    let key = (site, sent_ms, session, file);
                    // An entry in memory is newer than its row.
                    if local.peek(&key).is_none() {
                        found.insert(key, row);
                    }
                }
                (_, Err(error)) => failure = Some(error),
                (None, Ok(_)) => failure = Some(rows::corrupt("here", "its key has the wrong length")),
            }
            failure.is_none() && found.len() < limit
        })?;
        if let Some(error) = failure {
            return Err(error);
        }
        let first = (site, 0, SessionId(0), AttachmentId(0));
        let in_memory = local.range(first).take_while(|(key, _)| key.0 == site && key.1 <= upto_ms);
        found.extend(in_memory.filter_map(|(key, row)| Some((*key, (*row)?))).take(limit));
        let file = |((_, sent_ms, session, file), row): (LocalFileKey, StoredFileRow)| LocalFile {
            session,
            file,
            bytes: row.bytes,
            sent_ms,
        };
        Ok(found.into_iter().take(limit).map(file).collect())
    }
}
