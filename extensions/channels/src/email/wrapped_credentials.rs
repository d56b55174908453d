//! Overwrites credentials, including those that a mail client has split with line breaks or `<wbr>` tags.
//! Invariant: a split credential is overwritten only if complete, because the next line may be the visitor's text.

use super::reply_address::{DIGITS, encode_base32};
use proto::ids::SessionId;

/// Gmail adds this tag to long words.
const WORD_BREAK: &[u8] = b"<wbr>";
const KEY_DIGITS: usize = 2 * chat::EMAIL_SIGNATURE_BYTES;
/// The start of a link's query, also as link scanners encode it.
const KEY_PREFIXES: [&str; 4] = ["?key=", "%3Fkey%3D", "%253Fkey%253D", "-3Fkey-3D"];
const FILE_SIGNATURE_DIGITS: usize = 32;
/// The start of a file link's signature, also as link scanners encode it.
const FILE_SIGNATURE_PREFIXES: [&str; 4] = ["sign=", "sign%3D", "sign%253D", "sign-3D"];
/// Bytes between two known parts of a link, such as an encoded `/{attachment}/thumbnail?`.
const GAP_BYTES_MAX: usize = 64;

/// Overwrites the key of each unsubscribe link of the session with this id.
pub(super) fn redact_keys(bytes: &mut [u8], session: &str) {
    for prefix in KEY_PREFIXES.iter().filter(|_| !session.is_empty()) {
        redact(bytes, &format!("{session}{prefix}"), &[], KEY_DIGITS, u8::is_ascii_hexdigit, "");
    }
}

/// Overwrites the signature of each link to a file or image of the session with this id. Such a link works for two
/// weeks without a token.
pub(super) fn redact_file_links(bytes: &mut [u8], session: &str) {
    for prefix in FILE_SIGNATURE_PREFIXES {
        redact(bytes, session, &["until", prefix], FILE_SIGNATURE_DIGITS, u8::is_ascii_hexdigit, "");
    }
}

/// Overwrites the signature of each reply address of the session.
pub(super) fn redact_addresses(bytes: &mut [u8], session: SessionId) {
    for (separator, at) in [('-', "@"), ('.', "@"), ('-', "%40"), ('.', "%40")] {
        redact(bytes, &format!("{}{separator}", encode_base32(session.0)), &[], DIGITS, u8::is_ascii_alphanumeric, at);
    }
}

/// Overwrites the digits of the credential that follows each `prefix` on the same line, even if it is incomplete.
pub(super) fn redact_unwrapped(bytes: &mut [u8], prefix: &str, credential_bytes: usize) {
    if prefix.is_empty() {
        return;
    }
    let (finder, mut at) = (memchr::memmem::Finder::new(prefix), 0);
    while let Some(found) = finder.find(&bytes[at..]) {
        at += found + prefix.len();
        if !bytes.get(at).is_some_and(|byte| b"?%.-".contains(byte)) {
            continue;
        }
        let credential = bytes[at..].iter_mut().take(credential_bytes);
        let credential = credential.take_while(|byte| byte.is_ascii_alphanumeric() || b"?=%.-".contains(byte));
        credential.filter(|byte| byte.is_ascii_alphanumeric()).for_each(|byte| *byte = b'x');
    }
}

/// Overwrites `count` digits between `prefix` and `suffix`, in any letter case. The `later` texts must come between
/// `prefix` and the digits, each after a gap.
fn redact(bytes: &mut [u8], prefix: &str, later: &[&str], count: usize, is_digit: fn(&u8) -> bool, suffix: &str) {
    let Some(first) = prefix.bytes().next() else { return };
    let mut start = 0;
    while let Some(found) = memchr::memchr2(first, first.to_ascii_uppercase(), &bytes[start..]) {
        let mut reader = Reader { bytes, at: start + found };
        start += found + 1;
        if !(reader.skip_text(prefix) && later.iter().all(|text| reader.skip_past(text))) {
            continue;
        }
        let digits: Option<Vec<usize>> = (0..count).map(|_| reader.next_if(is_digit)).collect();
        if let Some(digits) = digits
            && reader.skip_text(suffix)
        {
            digits.into_iter().for_each(|at| bytes[at] = b'x');
        }
    }
}

/// Reads a text without its spaces, quote markers and word breaks.
struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl Reader<'_> {
    /// Returns the position of the next byte, if it is as expected.
    fn next_if(&mut self, is_expected: impl Fn(&u8) -> bool) -> Option<usize> {
        loop {
            let (at, byte) = (self.at, *self.bytes.get(self.at)?);
            let is_word_break = self.bytes[at..].starts_with(WORD_BREAK);
            self.at += if is_word_break { WORD_BREAK.len() } else { 1 };
            if !(is_word_break || byte.is_ascii_whitespace() || byte == b'>') {
                return is_expected(&byte).then_some(at);
            }
        }
    }

    fn skip_text(&mut self, text: &str) -> bool {
        text.bytes().all(|expected| self.next_if(|byte| byte.eq_ignore_ascii_case(&expected)).is_some())
    }

    /// Like `skip_text`, after a gap of at most `GAP_BYTES_MAX`.
    fn skip_past(&mut self, text: &str) -> bool {
        for _ in 0..=GAP_BYTES_MAX {
            let start = self.at;
            if self.skip_text(text) {
                return true;
            }
            self.at = start;
            self.next_if(|_| true);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redacted(text: &str) -> String {
        let mut bytes = text.as_bytes().to_vec();
        redact_keys(&mut bytes, &SessionId(0).to_string());
        redact_addresses(&mut bytes, SessionId(0));
        redact_file_links(&mut bytes, &SessionId(0).to_string());
        String::from_utf8(bytes).unwrap()
    }

    fn link(digits: &str) -> String {
        format!("/v1/unsubscribe/{}?key={digits}", SessionId(0))
    }

    fn address(digits: &str) -> String {
        format!("r+{}-{digits}@shop.example", encode_base32(0))
    }

    fn file_link(session: SessionId) -> String {
        format!("/v1/images/{session}/{}/thumbnail?until=1800000000&sign={}", "ab".repeat(16), "7".repeat(32))
    }

    #[test]
    fn a_credential_is_overwritten_wherever_it_is_split() {
        let address = address(&"7".repeat(DIGITS));
        let links = KEY_PREFIXES.map(|prefix| link(&"7".repeat(KEY_DIGITS)).replace("?key=", prefix));
        let file = file_link(SessionId(0));
        let encoded = |escape: &str| {
            "/?=&".chars().fold(file.clone(), |link, c| link.replace(c, &format!("{escape}{:X}", u32::from(c))))
        };
        let files = [encoded("%"), encoded("%25"), encoded("-"), file.replace('&', "&amp;"), file.clone()];
        for whole in
            links.into_iter().chain(files).chain([address.to_uppercase(), address.replace('@', "%40"), address])
        {
            for (at, gap) in (0..whole.len()).flat_map(|at| ["\r\n", "\n> > ", "<wbr>"].map(|gap| (at, gap))) {
                let text = format!("{}{gap}{}\nadd 2", &whole[..at], &whole[at..]);
                assert_eq!(redacted(&text), text.replace('7', "x"));
            }
        }
    }

    #[test]
    fn signatures_of_other_links_are_kept() {
        let payment = format!("{} https://pay.example/?sign={}", SessionId(0), "7".repeat(32));
        for text in [file_link(SessionId(u128::MAX)), payment] {
            assert_eq!(redacted(&text), text);
        }
    }

    #[test]
    fn text_after_an_incomplete_credential_is_kept() {
        for text in [link("77\nadd 2"), address("77\nplease cancel both of my orders and write to ada")] {
            assert_eq!(redacted(&text), text);
        }
    }
}
