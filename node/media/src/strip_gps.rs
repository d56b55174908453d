//! Erases the GPS location from images that are stored without re-encoding, such as HEIC, AVIF and TIFF. Other images
//! lose it when they are re-encoded.
//! Invariant: the size of the file and everything else in it stay the same. Sources: TIFF 6.0, section 2; Exif 2.32,
//! section 4.6.

use std::ops::Range;

/// The TIFF header, with which Exif data begins. Its offset depends on the container format, so the file is searched
/// for it.
const TIFF_HEADERS: [&[u8]; 2] = [b"II*\0", b"MM\0*"];
/// Brands of HEIF and AVIF. Type detection does not know all of them as images.
const IMAGE_BRANDS: [&[u8]; 9] = [b"heic", b"heix", b"heim", b"heis", b"hevc", b"mif1", b"msf1", b"avif", b"avis"];
pub const PNG_HEADER: &[u8] = b"\x89PNG\r\n\x1a\n";
/// The tag of the entry that points to the GPS directory.
const GPS: u16 = 0x8825;
/// The size of a value in bytes, indexed by its type. Type 0 does not exist.
const TYPE_BYTES: [usize; 14] = [0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8, 4];
const ENTRY_BYTES: usize = 12;
/// The maximum number of directories per photo. Real photos have two or three.
const DIRECTORIES_MAX: usize = 16;
/// These limit the headers, entries and bytes that are examined, so that no file can keep a node busy. Real photos stay
/// below them.
const HEADERS_MAX: usize = 64;
const ENTRIES_MAX: usize = 1_024;
const GPS_ENTRIES_MAX: usize = 64;
const GPS_VALUE_BYTES_MAX: usize = 4 << 10;
/// The names of the location fields in XMP, which is XML.
const XMP_NAMES: [&[u8]; 7] = [
    b"GPSLatitude",
    b"GPSLongitude",
    b"GPSAltitude",
    b"GPSDestLatitude",
    b"GPSDestLongitude",
    b"GpsLatitude",
    b"GpsLongitude",
];
const XMP_VALUE_BYTES_MAX: usize = 64;

/// Whether a file of this type, which begins with these bytes, is an image.
pub fn is_image(media: &str, bytes: &[u8]) -> bool {
    let is_heif =
        bytes.get(4..8) == Some(b"ftyp") && bytes.get(8..12).is_some_and(|brand| IMAGE_BRANDS.contains(&brand));
    media.starts_with("image/") || is_heif
}

/// Erases the GPS location, if the file is an image that has one.
pub fn erase(media: &str, bytes: &mut [u8]) {
    if !is_image(media, bytes) {
        return;
    }
    let intact_chunks = png_metadata(bytes);
    for at in TIFF_HEADERS.map(|header| find_offsets(bytes, header, HEADERS_MAX)).concat() {
        // `None` means that this is not a TIFF header or that the data is truncated.
        let _ = erase_tiff(&mut bytes[at..]);
    }
    for name in XMP_NAMES {
        for at in find_offsets(bytes, name, usize::MAX) {
            // After the name comes `="`, `='` or `>`.
            let value = bytes[at + name.len()..].iter_mut().take(XMP_VALUE_BYTES_MAX);
            value
                .skip_while(|byte| b"=\"'> ".contains(byte))
                .take_while(|byte| !b"\"'<>".contains(byte))
                .filter(|byte| byte.is_ascii_digit())
                .for_each(|byte| *byte = b'0');
        }
    }
    for chunk in intact_chunks {
        let checksum = crc32fast::hash(&bytes[chunk.clone()]);
        bytes[chunk.end..chunk.end + 4].copy_from_slice(&checksum.to_be_bytes());
    }
}

fn find_offsets(bytes: &[u8], part: &[u8], limit: usize) -> Vec<usize> {
    memchr::memmem::find_iter(bytes, part).take(limit).collect()
}

/// The Exif and XMP chunks of a PNG that have a valid checksum. The checksum follows each range.
pub fn png_metadata(bytes: &[u8]) -> Vec<Range<usize>> {
    let number = |at: usize| Some(u32::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
    let (mut chunks, mut at) = (Vec::new(), PNG_HEADER.len());
    while let Some(length) = number(at).filter(|_| bytes.starts_with(PNG_HEADER)) {
        let chunk = at + 4..at + 8 + length as usize;
        let Some(checksum) = number(chunk.end) else { break };
        at = chunk.end + 4;
        let data = &bytes[chunk.clone()];
        if matches!(&data[..4], b"eXIf" | b"iTXt") && crc32fast::hash(data) == checksum {
            chunks.push(chunk);
        }
    }
    chunks
}

struct Tiff<'a> {
    bytes: &'a mut [u8],
    is_big_endian: bool,
}

impl Tiff<'_> {
    fn short(&self, at: usize) -> Option<u16> {
        let two = *self.bytes.get(at..)?.first_chunk()?;
        Some(if self.is_big_endian { u16::from_be_bytes(two) } else { u16::from_le_bytes(two) })
    }

    fn long(&self, at: usize) -> Option<usize> {
        let four = *self.bytes.get(at..)?.first_chunk()?;
        usize::try_from(if self.is_big_endian { u32::from_be_bytes(four) } else { u32::from_le_bytes(four) }).ok()
    }

    fn zero(&mut self, range: Range<usize>) {
        if let Some(bytes) = self.bytes.get_mut(range) {
            bytes.fill(0);
        }
    }

    /// Zeroes the values of a directory, and leaves it without entries.
    fn empty(&mut self, directory: usize) -> Option<()> {
        let count = usize::from(self.short(directory)?).min(GPS_ENTRIES_MAX);
        for entry in (0..count).map(|nth| directory + 2 + nth * ENTRY_BYTES) {
            let size =
                TYPE_BYTES.get(usize::from(self.short(entry + 2)?)).unwrap_or(&0).checked_mul(self.long(entry + 4)?)?;
            if size > 4 {
                let at = self.long(entry + 8)?;
                self.zero(at..at.checked_add(size.min(GPS_VALUE_BYTES_MAX))?);
            }
        }
        self.zero(directory..directory + 2 + count * ENTRY_BYTES + 4);
        Some(())
    }
}

fn erase_tiff(bytes: &mut [u8]) -> Option<()> {
    let is_big_endian = match bytes.get(..4)? {
        b"II*\0" => false,
        b"MM\0*" => true,
        _ => return None,
    };
    let mut tiff = Tiff { bytes, is_big_endian };
    let mut directory = tiff.long(4)?;
    for _ in 0..DIRECTORIES_MAX {
        if directory == 0 {
            break;
        }
        let entries = directory + 2;
        let end = entries + usize::from(tiff.short(directory)?) * ENTRY_BYTES;
        for entry in (entries..end).step_by(ENTRY_BYTES).take(ENTRIES_MAX) {
            // The count of 1 distinguishes a real entry from pixels that happen to follow a header.
            if tiff.short(entry)? == GPS && tiff.long(entry + 4)? == 1 {
                tiff.empty(tiff.long(entry + 8)?)?;
                break;
            }
        }
        directory = tiff.long(end)?;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A directory with the camera's name, and one with the latitude as three fractions.
    fn tiff(is_big_endian: bool) -> Vec<u8> {
        let short = |value: u16| if is_big_endian { value.to_be_bytes() } else { value.to_le_bytes() };
        let long = |value: u32| if is_big_endian { value.to_be_bytes() } else { value.to_le_bytes() };
        let entry = |tag: u16, kind: u16, count: u32, value: u32| {
            [&short(tag)[..], &short(kind), &long(count), &long(value)].concat()
        };
        let head: &[u8] = if is_big_endian { b"MM\0*" } else { b"II*\0" };
        let first = [&short(2)[..], &entry(0x10f, 2, 3, 0x4142_4300), &entry(GPS, 4, 1, 38), &long(0)].concat();
        let gps_directory = [&short(1)[..], &entry(2, 5, 3, 56), &long(0)].concat();
        let latitude: Vec<u8> = [52, 1, 31, 1, 12, 1].into_iter().flat_map(long).collect();
        [head, &long(8), &first, &gps_directory, &latitude].concat()
    }

    #[test]
    fn location_is_erased_and_other_data_is_kept() {
        for is_big_endian in [true, false] {
            let tiff = tiff(is_big_endian);
            let photo = [b"ftypheic....Exif\0\0", &tiff[..], b"pixels"].concat();
            for (media, before, start) in [("image/heic", photo, 18), ("image/tiff", tiff, 0)] {
                let mut after = before.clone();
                erase(media, &mut after);
                assert_eq!(after[..start + 38], before[..start + 38]);
                assert!(after[start + 38..start + 80].iter().all(|byte| *byte == 0), "{media}");
                assert_eq!(after[start + 80..], before[start + 80..]);
                let mut document = before.clone();
                erase("application/zip", &mut document);
                assert_eq!(document, before, "only images are changed");
            }
        }
    }

    #[test]
    fn gps_is_erased_wherever_a_container_puts_exif() {
        for (media, before) in [
            ("image/heif", &b"\0\0\0\x18ftypheic....mdat\0\0\0\0"[..]),
            ("application/octet-stream", b"\0\0\0\x18ftypheix....mdat\0\0\0\x03..."),
            ("image/webp", b"RIFF....WEBPEXIF\x50\0\0\0"),
            ("image/jxl", b"\0\0\0\x5cExif\0\0\0\0"),
        ] {
            let mut photo = [before, &tiff(true), b"pixels"].concat();
            erase(media, &mut photo);
            assert_eq!(photo, [before, &tiff(true)[..38], &[0; 42], b"pixels"].concat(), "{media}");
        }
    }

    #[test]
    fn a_png_loses_gps_and_keeps_valid_checksums() {
        let png = |exif: &[u8]| {
            let chunk = [b"eXIf", exif].concat();
            [PNG_HEADER, &80_u32.to_be_bytes(), &chunk, &crc32fast::hash(&chunk).to_be_bytes()].concat()
        };
        let mut photo = png(&tiff(false));
        erase("image/png", &mut photo);
        assert_eq!(photo, png(&[&tiff(false)[..38], &[0; 42]].concat()));
    }

    #[test]
    fn xmp_coordinates_are_zeroed() {
        let mut photo = *br#"<x exif:GPSLatitude="52,31.2N" n="1"><GPSLongitude>13,24.0E</GPSLongitude> <b>7"#;
        erase("image/avif", &mut photo);
        let text = std::str::from_utf8(&photo).unwrap();
        assert_eq!(text, r#"<x exif:GPSLatitude="00,00.0N" n="1"><GPSLongitude>00,00.0E</GPSLongitude> <b>7"#);
    }

    #[test]
    fn work_is_limited_for_many_large_gps_values() {
        let entry = |tag: u16, kind: u16, count: u32, value: u32| {
            [&tag.to_le_bytes()[..], &kind.to_le_bytes(), &count.to_le_bytes(), &value.to_le_bytes()].concat()
        };
        let first = [&1_u16.to_le_bytes()[..], &entry(GPS, 4, 1, 26), &[0; 4]].concat();
        // 65,535 values of 8 MiB each, all at the same offset.
        let value = entry(1, 1, 8 << 20, 1 << 20);
        let gps_directory = [&u16::MAX.to_le_bytes()[..], &value.repeat(usize::from(u16::MAX))].concat();
        let mut photo = [b"II*\0", &8_u32.to_le_bytes()[..], &first, &gps_directory].concat();
        photo.resize(10 << 20, 7);
        erase("image/tiff", &mut photo);
        let end = (1 << 20) + GPS_VALUE_BYTES_MAX;
        assert_eq!((photo[1 << 20], photo[end - 1], photo[end]), (0, 0, 7));
    }

    #[test]
    fn no_file_is_read_beyond_its_end() {
        let whole = [b"Exif\0\0", &tiff(true)[..]].concat();
        for end in 0..whole.len() {
            erase("image/heic", &mut whole[..end].to_vec());
        }
        // These bytes produce directory cycles and impossible sizes.
        for at in 6..whole.len() {
            for byte in [0, 8, 0x7f, 0xff] {
                let mut wrong = whole.clone();
                wrong[at] = byte;
                erase("image/heic", &mut wrong);
            }
        }
    }
}
