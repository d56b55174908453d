//! Reads the files and the text inside Outlook's `winmail.dat`.
//! Invariant: time and memory are linear in the input. Source: MS-OXTNEF.

use super::html_text::html_to_text;
use super::rtf;
use knowledge::charset;

const SIGNATURE: [u8; 4] = [0x78, 0x9f, 0x3e, 0x22];
/// The signature and a key.
const HEADER_BYTES: usize = 6;
const FILES_MAX: usize = 256;
/// Bytes of a name that are read.
const NAME_BYTES_MAX: usize = 512;
/// Bytes of a body in plain text or HTML that are read.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The IDs of attributes.
const MESSAGE_CLASS: u32 = 0x0007_8008;
const MESSAGE_BODY: u32 = 0x0002_800c;
const MESSAGE_PROPERTIES: u32 = 0x0006_9003;
const FILE_START: u32 = 0x0006_9002;
const FILE_SHORT_NAME: u32 = 0x0001_8010;
const FILE_DATA: u32 = 0x0006_800f;
const FILE_PROPERTIES: u32 = 0x0006_9005;
/// The property with a file's long name, in UTF-16 and in a code page: its type, its ID and a count of 1.
const UNICODE_NAME: [u8; 8] = [0x1f, 0, 0x07, 0x37, 1, 0, 0, 0];
const LEGACY_NAME: [u8; 8] = [0x1e, 0, 0x07, 0x37, 1, 0, 0, 0];
/// The property with a file's bytes, and the one with an attached email, which can contain files of its own.
const BINARY_DATA: [u8; 8] = [0x02, 0x01, 0x01, 0x37, 1, 0, 0, 0];
const OBJECT_DATA: [u8; 8] = [0x0d, 0, 0x01, 0x37, 1, 0, 0, 0];
/// The properties with the body: as plain text in UTF-16 and in a code page, as HTML, and as compressed RTF.
const UNICODE_BODY: [u8; 8] = [0x1f, 0, 0x00, 0x10, 1, 0, 0, 0];
const LEGACY_BODY: [u8; 8] = [0x1e, 0, 0x00, 0x10, 1, 0, 0, 0];
const HTML_BODY: [u8; 8] = [0x02, 0x01, 0x13, 0x10, 1, 0, 0, 0];
const RTF_BODY: [u8; 8] = [0x02, 0x01, 0x09, 0x10, 1, 0, 0, 0];

pub(super) struct Tnef<'a> {
    /// Each file's name, which may be empty, and its bytes.
    pub files: Vec<(String, &'a [u8])>,
    /// The body as plain text. Empty if it has none.
    pub text: String,
    /// False if it is damaged, is not an ordinary email, or has an attachment that is not a file.
    pub is_complete: bool,
}

impl<'a> Tnef<'a> {
    /// `None`: the bytes have another format.
    pub fn read(bytes: &'a [u8]) -> Option<Tnef<'a>> {
        let mut rest = bytes.get(HEADER_BYTES..).filter(|_| bytes.starts_with(&SIGNATURE))?;
        let mut files: Vec<(String, &'a [u8])> = Vec::new();
        let mut is_email = true;
        let mut plain: &[u8] = &[];
        let mut properties: &[u8] = &[];
        while let Some((id, data, after)) = attribute(rest).filter(|_| files.len() <= FILES_MAX) {
            rest = after;
            if id == FILE_START {
                files.push(Default::default());
            } else if id == MESSAGE_CLASS {
                is_email = memchr::memmem::find(data, b".Note").is_some();
            } else if id == MESSAGE_BODY {
                plain = data;
            } else if id == MESSAGE_PROPERTIES {
                properties = data;
            } else if let Some((name, content)) = files.last_mut() {
                match id {
                    FILE_SHORT_NAME if name.is_empty() => *name = decode_name(data, None),
                    FILE_PROPERTIES => {
                        *name = long_name(data).unwrap_or_else(|| std::mem::take(name));
                        if content.is_empty() {
                            *content = binary_data(data).unwrap_or_default();
                        }
                    }
                    // An attached email is in the properties, and has this placeholder as its data.
                    FILE_DATA if !data.starts_with(b"This attachment is a MAPI") => *content = data,
                    _ => {}
                }
            }
        }
        let count = files.len();
        files.retain(|(_, content)| !content.is_empty());
        let text = body_text(plain, properties);
        let is_complete = is_email && text.is_some() && files.len() == count && rest.trim_ascii().is_empty();
        Some(Tnef { files, text: text.unwrap_or_default().trim().to_owned(), is_complete })
    }
}

/// Returns the ID and the data of the first attribute, and what follows it. It starts with a level, and ends with a
/// checksum.
fn attribute(bytes: &[u8]) -> Option<(u32, &[u8], &[u8])> {
    let (id, rest) = bytes.get(1..)?.split_first_chunk::<4>()?;
    let (data, rest) = split_sized(rest)?;
    Some((u32::from_le_bytes(*id), data, rest.get(2..)?))
}

/// Splits off a value that starts with its length.
fn split_sized(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    rest.split_at_checked(u32::from_le_bytes(*length) as usize)
}

fn property(properties: &[u8], tag: [u8; 8]) -> Option<&[u8]> {
    let start = memchr::memmem::find(properties, &tag)? + tag.len();
    split_sized(&properties[start..]).map(|(value, _)| value)
}

/// `None`: the body cannot be read.
fn body_text(plain: &[u8], properties: &[u8]) -> Option<String> {
    let decode = |bytes: &[u8], label: Option<&str>| {
        (bytes.len() <= BODY_BYTES_MAX).then(|| charset::decode(bytes, label).text.replace('\0', ""))
    };
    if let Some(text) = property(properties, UNICODE_BODY) {
        decode(text, Some("utf-16le"))
    } else if let Some(html) = property(properties, HTML_BODY) {
        decode(html, None).map(|html| html_to_text(&html))
    } else if let Some(compressed) = property(properties, RTF_BODY) {
        rtf::text_of(compressed)
    } else {
        decode(property(properties, LEGACY_BODY).unwrap_or(plain), None)
    }
}

fn binary_data(properties: &[u8]) -> Option<&[u8]> {
    let at = memchr::memmem::find(properties, &BINARY_DATA)?;
    let is_in_email = memchr::memmem::find(&properties[..at], &OBJECT_DATA).is_some();
    split_sized(&properties[at + BINARY_DATA.len()..]).filter(|_| !is_in_email).map(|(bytes, _)| bytes)
}

fn long_name(properties: &[u8]) -> Option<String> {
    let forms = [(UNICODE_NAME, Some("utf-16le")), (LEGACY_NAME, None)];
    forms.into_iter().find_map(|(tag, label)| Some(decode_name(property(properties, tag)?, label)))
}

fn decode_name(bytes: &[u8], label: Option<&str>) -> String {
    charset::decode(&bytes[..bytes.len().min(NAME_BYTES_MAX)], label).text.trim_end_matches('\0').to_owned()
}
