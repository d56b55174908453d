//! The body and seeds of the fuzz target `image_gps`.

use crate::strip_gps::{PNG_HEADER, erase, png_metadata};

/// A directory that points to the GPS directory, which has the latitude as three fractions.
const LITTLE_ENDIAN: &[u8] = b"II*\0\x08\0\0\0\x01\0\x25\x88\x04\0\x01\0\0\0\x1a\0\0\0\0\0\0\0\
    \x01\0\x02\0\x05\0\x03\0\0\0\x2c\0\0\0\0\0\0\0\x34\0\0\0\x01\0\0\0\x1f\0\0\0\x01\0\0\0\x0c\0\0\0\x01\0\0\0";
const BIG_ENDIAN: &[u8] = b"MM\0*\0\0\0\x08\0\x01\x88\x25\0\x04\0\0\0\x01\0\0\0\x1a\0\0\0\0\
    \0\x01\0\x02\0\x05\0\0\0\x03\0\0\0\x2c\0\0\0\0\0\0\0\x34\0\0\0\x01\0\0\0\x1f\0\0\0\x01\0\0\0\x0c\0\0\0\x01";
const XMP: &[u8] = br#"<x exif:GPSLatitude="52,31.2N"><GPSLongitude>13,24.0E</GPSLongitude></x>"#;

/// Erases the location from the bytes, and from a PNG that has them as its Exif data with a correct checksum.
/// # Panics
/// A byte is overwritten with something other than a zero, or a valid checksum becomes invalid.
pub fn run(bytes: &[u8]) {
    for before in [bytes.to_vec(), png(bytes)] {
        let mut after = before.clone();
        erase("image/heic", &mut after);
        for chunk in png_metadata(&before) {
            let checksum = chunk.end..chunk.end + 4;
            assert_eq!(after[checksum.clone()], crc32fast::hash(&after[chunk]).to_be_bytes());
            after[checksum.clone()].copy_from_slice(&before[checksum]);
        }
        assert!(before.iter().zip(&after).all(|(old, new)| old == new || matches!(new, 0 | b'0')));
    }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let heic = [b"\0\0\0\x18ftypheic....Exif\0\0", BIG_ENDIAN, XMP].concat();
    vec![LITTLE_ENDIAN.to_vec(), heic, png(LITTLE_ENDIAN), XMP.to_vec()]
}

fn png(exif: &[u8]) -> Vec<u8> {
    let chunk = [b"eXIf", exif].concat();
    [PNG_HEADER, &(exif.len() as u32).to_be_bytes(), &chunk, &crc32fast::hash(&chunk).to_be_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiff_seeds_have_a_location_that_is_erased() {
        for seed in [LITTLE_ENDIAN, BIG_ENDIAN] {
            let mut erased = seed.to_vec();
            erase("image/tiff", &mut erased);
            assert_eq!(erased, [&seed[..26], &[0; 42]].concat());
        }
    }
}
