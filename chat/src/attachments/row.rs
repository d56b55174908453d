//! Computes the size of an attachment from its rows, and checks that all chunks have arrived.

use crate::limits::{ATTACHMENT_BYTES_MAX, ATTACHMENT_NAME_BYTES_MAX, ATTACHMENT_THUMBNAIL_BYTES_MAX};
use crate::state::rows::{AttachmentRow, CompletedUploadRow, PieceRow};
use proto::ids::SiteId;
use proto::log::command::Party;
use proto::model::attachment::{Attachment, CHUNK_BYTES_MAX, LARGE_FILE_BYTES_MAX, Variant};

impl AttachmentRow {
    pub(super) fn new(site: SiteId, by: Party, created_at_ms: u64) -> AttachmentRow {
        let (pieces, objects) = (Vec::new(), Vec::new());
        AttachmentRow { site, by, created_at_ms, pieces, done: None, seq: None, sent_ms: 0, objects }
    }

    /// The combined size of the file and its thumbnail, wherever they are stored.
    pub(super) fn bytes(&self) -> u64 {
        self.pieces.iter().map(|piece| u64::from(piece.bytes)).sum()
    }

    pub(super) fn bytes_of(&self, variant: Variant) -> u64 {
        self.pieces.iter().filter(|piece| piece.variant == variant).map(|piece| u64::from(piece.bytes)).sum()
    }

    /// True if the chunks total `bytes` bytes, are numbered from 0 without gaps, and are all full except the last.
    pub(super) fn is_complete(&self, variant: Variant, bytes: u64) -> bool {
        let pieces: Vec<&PieceRow> = self.pieces.iter().filter(|piece| piece.variant == variant).collect();
        let full = bytes / CHUNK_BYTES_MAX as u64;
        let is_in_place = |piece: &&PieceRow| {
            let number = u64::from(piece.number);
            number < full && piece.bytes as usize == CHUNK_BYTES_MAX || number == full
        };
        self.bytes_of(variant) == bytes
            && pieces.len() as u64 == bytes.div_ceil(CHUNK_BYTES_MAX as u64)
            && pieces.iter().all(is_in_place)
    }
}

impl CompletedUploadRow {
    pub(super) fn is_same(&self, other: &CompletedUploadRow) -> bool {
        let attachment = Attachment { secret: self.attachment.secret, ..other.attachment.clone() };
        *self == CompletedUploadRow { attachment, ..*other }
    }
}

pub(super) fn bytes_max(variant: Variant, is_legacy: bool) -> u64 {
    match variant {
        Variant::Whole if is_legacy => ATTACHMENT_BYTES_MAX,
        Variant::Whole => LARGE_FILE_BYTES_MAX,
        Variant::Thumbnail => ATTACHMENT_THUMBNAIL_BYTES_MAX,
    }
}

pub(super) fn is_well_formed(attachment: &Attachment) -> bool {
    let is_text = |text: &str, max: usize| (1..=max).contains(&text.len()) && !text.chars().any(char::is_control);
    let Attachment { name, media, bytes, width, height, thumbnail, .. } = attachment;
    is_text(name, ATTACHMENT_NAME_BYTES_MAX)
        && is_text(media, ATTACHMENT_NAME_BYTES_MAX)
        && *bytes > 0
        && (*width > 0) == (*height > 0)
        && (*thumbnail == 0 || *width > 0)
}
