//! The body and seeds of the fuzz target `email_container`. Inside an email, these formats are in Base64, where few
//! mutations would reach them.

use super::tnef::Tnef;
use super::{rtf, smime};

/// Reads the bytes as Outlook's `winmail.dat`, as its compressed RTF, and as S/MIME's signed data.
/// # Panics
/// The result is larger than the format allows for this input.
pub fn run(bytes: &[u8]) {
    let files = Tnef::read(bytes).map(|tnef| tnef.files).unwrap_or_default();
    assert!(files.iter().map(|(_, content)| content.len()).sum::<usize>() <= bytes.len());
    // A reference of 2 bytes expands to at most 17, and a byte to at most 3 in UTF-8.
    assert!(rtf::text_of(bytes).is_none_or(|text| text.len() <= 27 * bytes.len()));
    assert!(smime::signed_content(bytes).is_none_or(|content| content.len() < bytes.len()));
}

pub fn seeds() -> Vec<Vec<u8>> {
    let compressed =
        b"\0\0\0\0\0\0\0\0LZFu\0\0\0\0\x03\0\x0a\0rcpg125B2\x0a\xf3 hel\x09\0 bw\x05\xb0ld}\x0a\x80\x0f\xa0";
    let plain = b"\0\0\0\0\0\0\0\0MELA\0\0\0\0{\\rtf1\\ansicpg936\\uc2{\\*\\a b}\\'c4\\'e3\\par \\u-28672??}";
    let signed = b"\x30\x80\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02\xa0\x80\x30\x80\x02\x01\x01\x31\0\
        \x30\x80\x06\x01\0\xa0\x80\x24\x80\x04\x02Hi\x04\x81\x01!\0\0";
    let winmail = [
        b"\x78\x9f\x3e\x22\0\0".to_vec(),
        attribute(0x0006_9003, &property(b"\x02\x01\x09\x10", plain)),
        attribute(0x0006_9002, &[]),
        attribute(0x0001_8010, b"A.TXT\0"),
        attribute(0x0006_800f, b"content"),
        attribute(0x0006_9005, &property(b"\x1f\0\x07\x37", b"a\0.\0c\0\0\0")),
    ];
    vec![winmail.concat(), compressed.to_vec(), plain.to_vec(), signed.to_vec()]
}

fn attribute(id: u32, data: &[u8]) -> Vec<u8> {
    [&[1][..], &id.to_le_bytes(), &(data.len() as u32).to_le_bytes(), data, &[0, 0]].concat()
}

fn property(tag: &[u8], value: &[u8]) -> Vec<u8> {
    [tag, &[1, 0, 0, 0], &(value.len() as u32).to_le_bytes(), value].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_seed_is_valid_in_its_format() {
        let seeds = seeds();
        assert!(Tnef::read(&seeds[0]).is_some_and(|tnef| tnef.is_complete && tnef.files[0].0 == "a.c"));
        assert!(rtf::text_of(&seeds[1]).is_some() && rtf::text_of(&seeds[2]).is_some());
        assert_eq!(smime::signed_content(&seeds[3]), Some(b"Hi!".to_vec()));
    }
}
