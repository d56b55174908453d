//! Reads texts that people saved with an editor: as UTF-8, or as UTF-16 with a byte order mark.
//! Invariant: a text in another encoding is refused with the reason. It is never guessed.

use encoding_rs::{Decoder, UTF_8};
use std::borrow::Cow;
use std::io::{self, BufRead, Read};
use std::path::Path;

/// The input is binary, in a legacy encoding such as Windows-1252 or GBK, or UTF-16 without a byte order mark. Callers
/// prefix the message with the input's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("is not UTF-8: save the file with UTF-8 encoding")]
pub struct NotUnicode;

/// The text without its byte order mark.
/// # Errors
/// `NotUnicode`, also for a text with a NUL character, which no editor saves.
pub fn decoded(bytes: &[u8]) -> Result<Cow<'_, str>, NotUnicode> {
    let (text, _, has_errors) = UTF_8.decode(bytes);
    if has_errors || text.contains('\0') { Err(NotUnicode) } else { Ok(text) }
}

/// The text without its byte order mark, and with U+FFFD in place of invalid bytes.
pub fn decoded_lossy(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// A secret without the line break that ends it, and without blank lines after it.
/// # Errors
/// `NotUnicode`
pub fn secret(bytes: &[u8]) -> Result<String, NotUnicode> {
    let text = decoded(bytes)?;
    let end = text.trim_end().len();
    let line_end = text[end..].find(['\r', '\n']).map_or(text.len(), |blanks| end + blanks);
    Ok(text[..line_end].to_owned())
}

/// Returns a hint for the user if the password may not be the one they intended.
pub fn password_hint(password: &str) -> Option<&'static str> {
    let has_blanks = password.trim().len() != password.len();
    has_blanks.then_some("the password starts or ends with whitespace, which is treated as part of it")
}

/// Reads a secret from a file.
/// # Errors
/// The file cannot be read or decoded. The message begins with its name.
pub fn read_secret_file(file: &Path) -> Result<String, String> {
    let bytes = std::fs::read(file).map_err(|error| format!("{}: {error}", file.display()))?;
    secret(&bytes).map_err(|error| format!("{} {error}", file.display()))
}

/// The lines of a text, without their line breaks.
pub struct Lines<R> {
    input: R,
    decoder: Decoder,
    /// Decoded, but not returned yet.
    pending: String,
    is_at_end: bool,
    /// Longer lines are split.
    line_bytes_max: usize,
}

impl<R: BufRead> Lines<R> {
    pub fn new(input: R, line_bytes_max: usize) -> Lines<R> {
        Lines { input, decoder: UTF_8.new_decoder(), pending: String::new(), is_at_end: false, line_bytes_max }
    }

    /// The next line; `None` at the end of the text.
    /// # Errors
    /// The text cannot be read, or is not Unicode (`InvalidData`).
    pub fn next_line(&mut self) -> io::Result<Option<String>> {
        while !self.is_at_end && !self.pending.contains('\n') && self.pending.len() < self.line_bytes_max {
            let mut bytes = Vec::new();
            self.input.by_ref().take(self.line_bytes_max as u64).read_until(b'\n', &mut bytes)?;
            self.is_at_end = bytes.is_empty();
            self.pending.reserve(self.decoder.max_utf8_buffer_length(bytes.len()).expect("a line is limited"));
            let (_, _, has_errors) = self.decoder.decode_to_string(&bytes, &mut self.pending, self.is_at_end);
            if has_errors || self.pending.contains('\0') {
                return Err(io::Error::new(io::ErrorKind::InvalidData, format!("the text {NotUnicode}")));
            }
        }
        let end = self.pending.find('\n').map_or(self.pending.len(), |at| at + 1);
        let line: String = self.pending.drain(..end).collect();
        let text = line.strip_suffix('\n').unwrap_or(&line);
        Ok((end > 0).then(|| text.strip_suffix('\r').unwrap_or(text).to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a text in each way that editors save it: as UTF-8, and with a mark as UTF-8 and UTF-16.
    fn saved(text: &str) -> [Vec<u8>; 4] {
        let marked = format!("\u{feff}{text}");
        let little_endian = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big_endian = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        [text.into(), marked.into_bytes(), little_endian, big_endian]
    }

    #[test]
    fn text_decodes_the_same_in_every_unicode_encoding() {
        for bytes in saved("pässwörd 退款\r\n") {
            assert_eq!(decoded(&bytes).unwrap(), "pässwörd 退款\r\n", "{bytes:?}");
            assert_eq!(secret(&bytes).unwrap(), "pässwörd 退款");
        }
        assert_eq!(decoded(b""), Ok(Cow::Borrowed("")));
        assert_eq!(secret(b" a b \n").unwrap(), " a b ", "spaces are part of a password");
        assert_eq!(secret(b"a b\r\n  \r\n\n").unwrap(), "a b", "blank lines are removed");
        assert_eq!(secret(b"\n").unwrap(), "");
        assert_eq!((password_hint("a b"), password_hint("a b ").is_some()), (None, true));
    }

    #[test]
    fn legacy_encoding_is_rejected_with_advice() {
        // Windows-1252, GBK, half a character of UTF-16, a broken pair, and UTF-16 without a mark.
        for bytes in [&b"gr\xfc\xdfe"[..], b"\xcd\xcb\xbf\xee", b"\xff\xfea", b"\xff\xfe\x00\xd8", b"p\0w\0"] {
            assert_eq!(decoded(bytes), Err(NotUnicode), "{bytes:?}");
            assert_eq!(Lines::new(bytes, 100).next_line().unwrap_err().kind(), io::ErrorKind::InvalidData);
        }
        assert!(NotUnicode.to_string().contains("save the file with UTF-8 encoding"));
    }

    #[test]
    fn lines_decode_the_same_in_every_unicode_encoding() {
        // `上` and `ਲ` contain the line feed byte (0x0A) when encoded as UTF-16.
        let text = "a上ਲ\r\n\r\n上\nlast";
        for bytes in saved(text) {
            let mut lines = Lines::new(&bytes[..], 100);
            for line in ["a上ਲ", "", "上", "last"] {
                assert_eq!(lines.next_line().unwrap().as_deref(), Some(line), "{bytes:?}");
            }
            assert_eq!(lines.next_line().unwrap(), None);
        }
        let mut long = Lines::new(&b"abcdef\n"[..], 4);
        assert_eq!(long.next_line().unwrap().as_deref(), Some("abcd"));
    }
}
