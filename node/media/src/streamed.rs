//! Detects the type of a file that is never in memory as a whole.
//! Invariant: an image is recognized by its first chunk, so that it is never streamed to storage with its GPS location
//! intact.

use crate::picture::{OCTET_STREAM, is_picture, sniff_media_type};
use crate::{file_type, strip_gps};

/// The start of a compound file, such as a `.doc` or `.xls`.
const COMPOUND_MAGIC: &[u8] = b"\xd0\xcf\x11\xe0";
/// The bytes that declare an MP4 track. They can span two chunks.
const TRACK_BYTES: usize = 16;

/// Whether the file that begins with `head` is an image, which must be processed as a whole.
pub fn is_image(head: &[u8]) -> bool {
    is_picture(head) || strip_gps::is_image(sniff_media_type(head), head)
}

/// Whether the exact type of the file that begins with `head` can be detected only from all of its bytes.
pub fn is_compound(head: &[u8]) -> bool {
    head.starts_with(COMPOUND_MAGIC)
}

/// Detects a file's type from its first chunk. An MP4 can list its tracks anywhere, so all of its chunks are searched.
pub struct TypeDetector {
    media: &'static str,
    is_searching: bool,
    /// The end of the previous chunk.
    tail: Vec<u8>,
}

impl TypeDetector {
    pub fn new(head: &[u8]) -> TypeDetector {
        let media = sniff_media_type(head);
        let is_searching = head.get(4..8) == Some(b"ftyp") && matches!(media, "video/mp4" | OCTET_STREAM);
        TypeDetector { media, is_searching, tail: Vec::new() }
    }

    /// Call this for every chunk in order, including the first.
    pub fn update(&mut self, chunk: &[u8]) {
        if !self.is_searching {
            return;
        }
        let bytes = [self.tail.as_slice(), chunk].concat();
        if let Some(media) = file_type::tracks_type(&bytes) {
            (self.media, self.is_searching) = (media, media != "video/mp4");
        }
        self.tail = bytes[bytes.len().saturating_sub(TRACK_BYTES)..].to_vec();
    }

    pub fn media(&self) -> &'static str {
        self.media
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MP4: &[u8] = b"\0\0\0\x10ftypisom\0\0\0\0\0\0\x01\0mdat";

    #[test]
    fn mp4_tracks_are_found_in_any_chunk_and_across_chunk_boundaries() {
        let (sound, video) = (b"hdlr\0\0\0\0\0\0\0\0soun".as_slice(), b"hdlr\0\0\0\0\0\0\0\0vide".as_slice());
        for (tracks, expected) in [
            (vec![], "video/mp4"),
            (sound.to_vec(), "audio/mp4"),
            ([sound, video].concat(), "video/mp4"),
            ([video, sound].concat(), "video/mp4"),
        ] {
            for chunk_bytes in 1..40 {
                let mut detector = TypeDetector::new(MP4);
                detector.update(MP4);
                tracks.chunks(chunk_bytes).for_each(|chunk| detector.update(chunk));
                assert_eq!(detector.media(), expected, "chunks of {chunk_bytes} bytes");
            }
        }
    }

    #[test]
    fn every_kind_of_image_is_recognized_by_its_start() {
        let images: [&[u8]; 4] =
            [b"\xff\xd8\xff\xe0", b"II*\0\x08\0\0\0\0\0\0\0", b"\0\0\0\x18ftypheix\0\0\0\0", b"<svg xmlns=''>"];
        assert!(images.into_iter().all(is_image));
        assert!(!is_image(MP4) && !is_image(b"%PDF-1.4"));
    }
}
