//! An attachment as clients see it.
//! Invariant: JSON fields keep their order, so that equal attachments encode to equal bytes.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;

use crate::ids::AttachmentId;

/// A file that is attached to a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment<'a> {
    /// Unique within the session.
    pub id: AttachmentId,
    /// The name that the uploader gave it.
    pub name: Cow<'a, str>,
    /// The media type, detected from the content.
    #[serde(rename = "type")]
    pub media: Cow<'a, str>,
    /// The size of the file.
    pub bytes: u64,
    /// In pixels; only images have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub width: Option<u32>,
    /// In pixels; only images have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub height: Option<u32>,
    /// Where to download it. The URL needs no token, and expires after an hour or two.
    pub url: Cow<'a, str>,
    /// Where to download a thumbnail; only images have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub thumbnail: Option<Cow<'a, str>>,
}

impl Attachment<'_> {
    /// A copy that no longer borrows from the frame.
    pub fn into_owned(self) -> Attachment<'static> {
        Attachment {
            id: self.id,
            name: Cow::Owned(self.name.into_owned()),
            media: Cow::Owned(self.media.into_owned()),
            bytes: self.bytes,
            width: self.width,
            height: self.height,
            url: Cow::Owned(self.url.into_owned()),
            thumbnail: self.thumbnail.map(|url| Cow::Owned(url.into_owned())),
        }
    }
}
