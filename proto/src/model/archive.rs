//! References to events and files that were moved to the archive.
//! Invariant: a reference is enough to erase a range or a file without reading its object.

use crate::ids::{AttachmentId, SessionId};
use crate::log::command::Event;
use bincode::{Decode, Encode};

/// An object of the archive that holds events.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct ArchivedObject {
    /// Its path below the root of the archive.
    pub name: String,
    /// The hash of the object's bytes.
    pub sha256: [u8; 32],
    /// Size of the object.
    pub bytes: u32,
    /// Size of its events before compression.
    pub plain_bytes: u32,
}

/// Size of one part of an archived file, in bytes. Files are read and checked part by part.
pub const FILE_PART_BYTES: usize = 1 << 20;
/// A larger file is stored as consecutive objects of this size, in bytes. It is a multiple of a part and of a chunk.
pub const FILE_OBJECT_BYTES: u64 = 10 << 20;

/// An object of the archive that holds a range of one variant of an attachment, uncompressed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FileObject {
    /// Its path below the root of the archive.
    pub name: String,
    pub bytes: u32,
    /// SHA-256 of each part; only the last one may be short.
    pub parts: Vec<[u8; 32]>,
}

/// A range of consecutive events of a session, and the object that holds them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ArchivedRange {
    pub first: u64,
    pub last: u64,
    /// `None`: the events were erased.
    pub object: Option<ArchivedObject>,
    /// One number per event. The lowest bit says whether the event is a message that can be replied to.
    /// The other bits hold the milliseconds since the previous event; for the first event, since 1970.
    pub marks: Vec<u64>,
    /// The files of the messages in this range: seq and file, ascending.
    pub files: Vec<(u64, AttachmentId)>,
}

/// The content of an object: consecutive events of a session.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ArchivedEvents {
    pub session: SessionId,
    pub events: Vec<Event>,
}

/// What happened to a session in the archive. The leader of the session's shard reports each step.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ArchiveChange {
    /// These objects are about to be written: from now on they may exist.
    Begin { objects: Vec<String> },
    /// These objects hold all events that were not archived yet, and were read back successfully.
    /// The shard deletes its own copy. Refused if anything has happened in the session after the last of these events.
    Moved { ranges: Vec<ArchivedRange> },
    /// Replaces the stored range that ends at `range.last` with `range`, which erases its events before `range.first`.
    Truncated { range: ArchivedRange },
    /// The object may exist, but will never be used: it must be deleted.
    Dropped { object: String },
    /// The object was deleted from the archive. Idempotent.
    Deleted { object: String },
    /// Like `Begin`, for the bytes of a file that is attached to a message.
    BeginFile { file: AttachmentId, objects: Vec<String> },
    /// These objects hold the file and, if it has one, its thumbnail, and were read back successfully.
    /// The shard deletes its own copy. Refused if the file was erased or already moved.
    FileMoved { file: AttachmentId, objects: Vec<FileObject> },
    /// Changes nothing. Refused unless the object is referenced or is being written. Since version 5.
    ConfirmUsed { object: String },
}

crate::frozen!(ArchivedEvents = 142,);
