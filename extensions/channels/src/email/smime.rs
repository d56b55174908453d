//! Takes the content out of an email that S/MIME has wrapped in its signature, as Outlook does. The signature is not
//! checked.
//! Invariant: time and memory are linear in the input. Source: RFC 8551, section 3.5.2, and RFC 5652.

use super::mime::{LimitExceeded, Part};

/// The object identifier of signed data, with its tag and length.
const SIGNED_DATA: [u8; 11] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 2];
const OCTET_STRING: u8 = 0x04;
const CHUNKED_OCTET_STRING: u8 = 0x24;
const SEQUENCE: u8 = 0x30;
const EXPLICIT: u8 = 0xa0;

pub(super) fn is_smime(part: &Part<'_>) -> bool {
    matches!(part.media_type(), ("application", "pkcs7-mime" | "x-pkcs7-mime"))
}

/// The identifier follows a tag and a length of up to five bytes.
pub(super) fn is_signed(bytes: &[u8]) -> bool {
    bytes.windows(SIGNED_DATA.len()).take(7).any(|window| window == SIGNED_DATA.as_slice())
}

/// The texts and files of an email, with those inside its first S/MIME part. `buffer` gets that part's content.
pub(super) fn leaves<'a>(email: Part<'a>, buffer: &'a mut Vec<u8>) -> Result<Vec<Part<'a>>, LimitExceeded> {
    let mut leaves = email.leaves()?;
    let Some(at) = leaves.iter().position(is_smime) else { return Ok(leaves) };
    let Some(content) = signed_content(&leaves[at].decoded()) else { return Ok(leaves) };
    *buffer = content;
    let content: &'a Vec<u8> = buffer;
    let Ok(inner) = Part::parse_email_header(content) else { return Ok(leaves) };
    // A signed document, such as an invoice, is not an email and stays a file.
    if inner.headers.headers().iter().any(|field| field.name().eq_ignore_ascii_case("Content-Type")) {
        let after = leaves.split_off(at + 1);
        leaves.truncate(at);
        leaves.extend(inner.leaves()?);
        leaves.extend(after);
    }
    Ok(leaves)
}

/// `None`: the data is encrypted or damaged.
pub(super) fn signed_content(bytes: &[u8]) -> Option<Vec<u8>> {
    let signed = enter(enter(enter(bytes, SEQUENCE)?.strip_prefix(SIGNED_DATA.as_slice())?, EXPLICIT)?, SEQUENCE)?;
    // The version and the digest algorithms come first, and then the content's type.
    let encapsulated = enter(split_value(split_value(signed)?.1)?.1, SEQUENCE)?;
    let string = enter(split_value(encapsulated)?.1, EXPLICIT)?;
    let Some(mut chunks) = enter(string, CHUNKED_OCTET_STRING) else {
        return enter(string, OCTET_STRING).map(<[u8]>::to_vec);
    };
    let mut content = Vec::new();
    while chunks.first() == Some(&OCTET_STRING) {
        let (chunk, rest) = split_value(chunks)?;
        content.extend_from_slice(chunk);
        chunks = rest;
    }
    Some(content)
}

/// The content of the first value, if it has this tag.
fn enter(bytes: &[u8], tag: u8) -> Option<&[u8]> {
    split_value(bytes).filter(|_| bytes.first() == Some(&tag)).map(|(content, _)| content)
}

/// Returns the content of the first BER value, and what follows it. A value of indefinite length takes all the rest.
fn split_value(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (first, rest) = bytes.get(1..)?.split_first()?;
    match *first {
        0..=0x7f => rest.split_at_checked(usize::from(*first)),
        0x80 => Some(rest.split_at(rest.len())),
        0x81..=0x84 => {
            let (digits, rest) = rest.split_at_checked(usize::from(*first - 0x80))?;
            rest.split_at_checked(digits.iter().fold(0_usize, |length, digit| (length << 8) | usize::from(*digit)))
        }
        _ => None,
    }
}
