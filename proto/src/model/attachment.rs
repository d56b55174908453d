//! The metadata of an attachment.
//! Invariant: from the first release on enums grow only at their end, and structs never change.

use crate::ids::{AttachmentId, SiteId};
use crate::log::command::{Party, TokenHash};
use crate::model::archive::{FILE_OBJECT_BYTES, FileObject};
use bincode::{Decode, Encode};
use std::ops::Range;

/// Size of the largest chunk of a file, in bytes. Each chunk is one command.
pub const CHUNK_BYTES_MAX: usize = 256 << 10;
/// Size of the largest file, in bytes.
pub const LARGE_FILE_BYTES_MAX: u64 = 100 << 20;

/// The secret of one attachment. It signs URLs that work without a token.
/// `Debug` hides it, so that it never shows up in logs.
#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct UrlSecret(pub [u8; 16]);

impl std::fmt::Debug for UrlSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("***")
    }
}

/// The forms in which an attachment is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub enum Variant {
    Whole,
    /// A small preview; only images have one.
    Thumbnail,
}

/// A file that is attached to a message, as everybody who gets the message sees it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Attachment {
    pub id: AttachmentId,
    /// The name that the uploader gave it: no path, no control characters.
    pub name: String,
    /// The media type, detected from the content. It is an image type only if the node has re-encoded the image.
    pub media: String,
    pub bytes: u64,
    /// In pixels, or 0 if the file is not an image.
    pub width: u32,
    pub height: u32,
    /// The size of the thumbnail in bytes, or 0 if there is none.
    pub thumbnail: u32,
    pub secret: UrlSecret,
}

impl Attachment {
    /// Whether browsers may display the file. All other files can only be downloaded.
    pub fn is_image(&self) -> bool {
        self.width > 0
    }

    /// The bytes that each of its archive objects holds: consecutive ranges of the file, and then the thumbnail.
    pub fn object_ranges(&self) -> Vec<(Variant, Range<u64>)> {
        let mut ranges = Vec::new();
        for (variant, bytes) in [(Variant::Whole, self.bytes), (Variant::Thumbnail, u64::from(self.thumbnail))] {
            let starts = (0..bytes).step_by(FILE_OBJECT_BYTES as usize);
            ranges.extend(starts.map(|start| (variant, start..bytes.min(start + FILE_OBJECT_BYTES))));
        }
        ranges
    }
}

/// The state of a finished attachment, as the session's leader reports it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AttachmentState {
    pub attachment: Attachment,
    pub site: SiteId,
    pub by: Party,
    /// The seq of the message that it is attached to, or `None` if it was not sent yet.
    pub seq: Option<u64>,
    /// SHA-256 of the uploaded bytes.
    pub source: TokenHash,
    /// SHA-256 of the stored bytes.
    pub sha256: TokenHash,
    /// The archive objects that hold its bytes; see [`Attachment::object_ranges`]. Empty if they are in the shard.
    pub objects: Vec<FileObject>,
}
