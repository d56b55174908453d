//! Finds the archive objects that a shard's rows refer to, for backups and restores.
//! Invariant: every kind of row that refers to an object is in `KINDS`.

use crate::apply::Shard;
use crate::outcome::{ApplyError, Reply};
use crate::state::kinds::Kind;
use crate::state::rows::{self, ArchivedRow, AttachmentRow, Rows};
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Command, Party};
use proto::model::archive::{ArchiveChange, ArchivedRange, FileObject};

const KINDS: [Kind; 2] = [Kind::Attachment, Kind::Archived];
const ROWS_PER_PAGE: usize = 1_000;

/// An archive object that a session needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectReference {
    pub session: SessionId,
    pub name: String,
    pub content: ObjectContent,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ObjectContent {
    /// The events from `first` to `last`.
    Events { first: u64, last: u64, sha256: [u8; 32] },
    /// Bytes of a file or its thumbnail, with the SHA-256 of each part.
    File { parts: Vec<[u8; 32]> },
}

/// The objects that one row of a data shard refers to.
/// # Errors
/// `ApplyError` when the row cannot be decoded.
pub fn objects_of_row(key: &[u8], value: &[u8]) -> Result<Vec<ObjectReference>, ApplyError> {
    let Some(kind) = Kind::of(key).filter(|kind| KINDS.contains(kind)) else { return Ok(Vec::new()) };
    let id = key[1..].first_chunk::<16>().ok_or_else(|| rows::corrupt("archived", "its key is too short"))?;
    let session = SessionId(u128::from_be_bytes(*id));
    if kind == Kind::Attachment {
        let of_file = |FileObject { name, parts, .. }: FileObject| ObjectReference {
            session,
            name,
            content: ObjectContent::File { parts },
        };
        return Ok(rows::decode::<AttachmentRow>("attachment", value)?.objects.into_iter().map(of_file).collect());
    }
    let of_range = |ArchivedRange { first, last, object, .. }: ArchivedRange| {
        let object = object?;
        let content = ObjectContent::Events { first, last, sha256: object.sha256 };
        Some(ObjectReference { session, name: object.name, content })
    };
    Ok(rows::decode::<ArchivedRow>("archived", value)?.ranges.into_iter().filter_map(of_range).collect())
}

/// Reads all references from a shard's rows, page by page.
#[derive(Debug, Default)]
pub struct ObjectScan {
    /// An index into `KINDS`.
    kind: usize,
    from: Option<Vec<u8>>,
}

impl ObjectScan {
    /// Returns `None` after the last page. A page may be empty.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn next_page(&mut self, rows: &dyn Rows) -> Result<Option<Vec<ObjectReference>>, ApplyError> {
        let Some(kind) = KINDS.get(self.kind).copied() else { return Ok(None) };
        let (mut found, mut next) = (Vec::new(), None);
        rows.scan(&[kind as u8], self.from.as_deref(), false, &mut |key, value| {
            if found.len() == ROWS_PER_PAGE {
                next = Some(key.to_vec());
                return false;
            }
            found.push(objects_of_row(key, value));
            true
        })?;
        self.kind += usize::from(next.is_none());
        self.from = next;
        let found: Vec<Vec<ObjectReference>> = found.into_iter().collect::<Result<_, _>>()?;
        Ok(Some(found.into_iter().flatten().collect()))
    }
}

impl Shard {
    /// Removes a restored shard's reference to an object that the original cluster deleted before the backup could copy
    /// it.
    /// `successor` has the events that remained, if retention erased only the oldest ones.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn repeat_object_deletion(
        &mut self,
        rows: &dyn Rows,
        now_ms: u64,
        session: SessionId,
        name: &str,
        successor: Option<ArchivedRange>,
    ) -> Result<(), ApplyError> {
        let files: Vec<AttachmentId> =
            self.attachments.find(rows, session, |row| row.objects.iter().any(|object| object.name == name))?;
        for file in files {
            self.begin(now_ms);
            self.attachments.remove(rows, &mut self.work, &mut self.timers, &mut self.objects, (session, file))?;
            self.work.journal.end();
        }
        let is_deleted = |range: &ArchivedRange| range.object.as_ref().is_some_and(|object| object.name == name);
        let Some(deleted) = self.archived(rows, session)?.into_iter().find(is_deleted) else { return Ok(()) };
        // The original cluster erased events only after it had closed the conversation.
        if self.with_session(rows, session, |known| known.open.is_some())? == Some(true) {
            self.apply(rows, now_ms, Command::Close { session, by: Party::System })?;
        }
        let upto = if successor.is_some() { deleted.first - 1 } else { deleted.last };
        while self.archived(rows, session)?.iter().any(|range| range.object.is_some() && range.last <= upto) {
            let reply = self.apply(rows, now_ms, Command::Erase { session, upto, forget: false })?.reply;
            if !matches!(reply, Reply::Sent { .. }) {
                return Err(rows::corrupt("archived", "its ranges cannot be erased"));
            }
        }
        let Some(range) = successor else { return Ok(()) };
        let objects = range.object.iter().map(|object| object.name.clone()).collect();
        for change in [ArchiveChange::Begin { objects }, ArchiveChange::Truncated { range }] {
            self.apply(rows, now_ms, Command::Archive { session, change: Box::new(change) })?;
        }
        Ok(())
    }
}
