//! Recognizes the audio and video files that browsers can play. Invariant: no type here can contain scripts or be shown
//! as a document.
//! Sources: RFC 9559 (Matroska), RFC 3533 (Ogg), ISO/IEC 14496-12 (MP4).

use memchr::memmem;

/// The track headers of WebM and Ogg are within this many bytes of the start.
const HEADER_BYTES: usize = 4 << 10;
/// The maximum number of MP4 boxes that are searched for the track list.
const BOXES_MAX: usize = 64;

/// The media type with which a stored file is served for playback. Earlier releases stored aliases of some types.
pub fn playable(stored: &str) -> Option<&'static str> {
    Some(match stored {
        "audio/mpeg" => "audio/mpeg",
        "audio/aac" => "audio/aac",
        "audio/webm" => "audio/webm",
        "audio/mp4" | "audio/m4a" => "audio/mp4",
        "audio/ogg" | "audio/opus" => "audio/ogg",
        "audio/wav" | "audio/x-wav" => "audio/wav",
        "audio/flac" | "audio/x-flac" => "audio/flac",
        "video/mp4" | "video/x-m4v" => "video/mp4",
        "video/webm" => "video/webm",
        "video/ogg" => "video/ogg",
        "video/quicktime" => "video/quicktime",
        _ => return None,
    })
}

/// The type of a playable file. A container without a video track is audio, as voice notes are.
pub fn detect(bytes: &[u8]) -> Option<&'static str> {
    let header = &bytes[..bytes.len().min(HEADER_BYTES)];
    let has = |marks: &[&[u8]]| marks.iter().any(|mark| memmem::find(header, mark).is_some());
    let known = infer::get(bytes).map(|kind| kind.mime_type());
    match known.and_then(playable) {
        Some("video/webm") if has(&[b"A_OPUS", b"A_VORBIS", b"A_PCM"]) && !has(&[b"V_VP", b"V_AV1", b"V_MPEG"]) => {
            Some("audio/webm")
        }
        Some("audio/ogg") if has(&[b"\x80theora"]) => Some("video/ogg"),
        Some("video/mp4") => mp4_type(bytes).or(Some("video/mp4")),
        // `infer` does not recognize every MP4 brand or MP3 frame header.
        None if known.is_none() => mp4_type(bytes).or_else(|| is_mp3_frame(bytes).then_some("audio/mpeg")),
        other => other,
    }
}

/// The type of an MP4 by its tracks. `None`: it is not an MP4, or has neither video nor sound.
fn mp4_type(bytes: &[u8]) -> Option<&'static str> {
    let movie = movie_box(bytes).filter(|_| bytes.get(4..8) == Some(b"ftyp"))?;
    tracks_type(movie)
}

/// The type of an MP4 by the tracks that are declared in these bytes.
pub(crate) fn tracks_type(bytes: &[u8]) -> Option<&'static str> {
    // In a handler box, the kind of track follows the name, the flags and four unused bytes.
    let has = |kind: &[u8]| memmem::find_iter(bytes, b"hdlr").any(|at| bytes.get(at + 12..at + 16) == Some(kind));
    if has(b"vide") { Some("video/mp4") } else { has(b"soun").then_some("audio/mp4") }
}

fn movie_box(mut rest: &[u8]) -> Option<&[u8]> {
    for _ in 0..BOXES_MAX {
        let size = match u32::from_be_bytes(*rest.first_chunk()?) {
            1 => usize::try_from(u64::from_be_bytes(*rest.get(8..)?.first_chunk()?)).ok()?,
            size => size as usize,
        };
        let (this, after) = rest.split_at_checked(size)?;
        if this.get(4..8)? == b"moov" {
            return Some(this);
        }
        rest = after;
    }
    None
}

/// Whether the file begins with the header of an MPEG 1, 2 or 2.5 Layer III frame.
fn is_mp3_frame(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, 0xfa | 0xfb | 0xf2 | 0xf3 | 0xe2 | 0xe3, 0x10..=0xef, ..])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mp4(brand: &[u8], tracks: &[&[u8]]) -> Vec<u8> {
        let boxed = |name: &[u8], body: &[u8]| [&(body.len() as u32 + 8).to_be_bytes(), name, body].concat();
        let handlers: Vec<u8> = tracks.iter().flat_map(|kind| boxed(b"hdlr", &[&[0; 8], *kind].concat())).collect();
        [boxed(b"ftyp", &[brand, &[0; 12]].concat()), boxed(b"mdat", b"hdlr........vide"), boxed(b"moov", &handlers)]
            .concat()
    }

    #[test]
    fn recordings_are_audio_unless_they_have_a_video_track() {
        let webm = |codecs: &str| [b"\x1a\x45\xdf\xa3\x9f\x42\x82\x84webm\0", codecs.as_bytes()].concat();
        let ogg = |codec: &[u8]| [b"OggS", &[0; 24][..], codec, &[0; 8]].concat();
        for (bytes, expected) in [
            (webm("A_OPUS"), Some("audio/webm")),
            (webm("A_OPUS V_VP8"), Some("video/webm")),
            (ogg(b"OpusHead"), Some("audio/ogg")),
            (ogg(b"\x80theora"), Some("video/ogg")),
            (mp4(b"isom", &[b"soun"]), Some("audio/mp4")),
            (mp4(b"iso5", &[b"soun", b"vide"]), Some("video/mp4")),
            (mp4(b"iso8", &[b"soun"]), Some("audio/mp4")),
            (mp4(b"M4A ", &[b"soun"]), Some("audio/mp4")),
            (mp4(b"avif", &[b"pict"]), None),
            (b"\xff\xf3\x40\xc4\0".to_vec(), Some("audio/mpeg")),
            (b"fLaC\0\0\0\x22".to_vec(), Some("audio/flac")),
            (b"\0\0\0\0ftypnone".to_vec(), None),
            (b"%PDF-1.7\0".to_vec(), None),
        ] {
            assert_eq!(detect(&bytes), expected, "{bytes:?}");
        }
    }
}
