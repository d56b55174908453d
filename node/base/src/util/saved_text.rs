//! Reads texts that people saved with an editor: as UTF-8 or UTF-16, with or without a byte order mark, and with line
//! breaks of any system.
//! Invariant: a text in another encoding is refused with the reason. It is never guessed.

use std::borrow::Cow;
use std::io::{self, BufRead, Read};
use std::path::Path;

/// The input is binary or in a legacy encoding such as Windows-1252 or GBK. Callers prefix the message with the input's
/// name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("is not UTF-8: save the file with UTF-8 encoding")]
pub struct NotUnicode;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    /// Little-endian, as Windows writes it.
    Utf16Le,
    Utf16Be,
}

impl Encoding {
    /// The encoding of a text that begins with these bytes, and the length of its byte order mark.
    fn of(start: &[u8]) -> (Encoding, usize) {
        match start {
            [0xef, 0xbb, 0xbf, ..] => (Encoding::Utf8, 3),
            [0xff, 0xfe, ..] => (Encoding::Utf16Le, 2),
            [0xfe, 0xff, ..] => (Encoding::Utf16Be, 2),
            // Without a byte order mark, a zero byte in the first character indicates UTF-16, because UTF-8 text has
            // none.
            [1..=255, 0, ..] => (Encoding::Utf16Le, 0),
            [0, 1..=255, ..] => (Encoding::Utf16Be, 0),
            _ => (Encoding::Utf8, 0),
        }
    }

    fn decode(self, bytes: &[u8]) -> Result<Cow<'_, str>, NotUnicode> {
        let to_code_unit: fn([u8; 2]) -> u16 = match self {
            Encoding::Utf8 => return std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|_| NotUnicode),
            Encoding::Utf16Le => u16::from_le_bytes,
            Encoding::Utf16Be => u16::from_be_bytes,
        };
        if !bytes.len().is_multiple_of(2) {
            return Err(NotUnicode);
        }
        let code_units: Vec<u16> = bytes.chunks_exact(2).map(|pair| to_code_unit([pair[0], pair[1]])).collect();
        String::from_utf16(&code_units).map(Cow::Owned).map_err(|_| NotUnicode)
    }
}

/// The text without its byte order mark.
/// # Errors
/// `NotUnicode`
pub fn decoded(bytes: &[u8]) -> Result<Cow<'_, str>, NotUnicode> {
    let (encoding, mark) = Encoding::of(bytes);
    encoding.decode(&bytes[mark..])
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
    /// Known once the first line was read.
    encoding: Option<Encoding>,
    /// Longer lines are truncated.
    line_bytes_max: usize,
}

impl<R: BufRead> Lines<R> {
    pub fn new(input: R, line_bytes_max: usize) -> Lines<R> {
        Lines { input, encoding: None, line_bytes_max }
    }

    /// The next line; `None` at the end of the text.
    /// # Errors
    /// The text cannot be read, or is not Unicode (`InvalidData`).
    pub fn next_line(&mut self) -> io::Result<Option<String>> {
        let mut line = Vec::new();
        let mut mark = 0;
        loop {
            let room = self.line_bytes_max.saturating_sub(line.len()) as u64;
            let count = self.input.by_ref().take(room).read_until(b'\n', &mut line)?;
            let encoding = *self.encoding.get_or_insert_with(|| {
                let (encoding, bytes) = Encoding::of(&line);
                mark = bytes;
                encoding
            });
            // In UTF-16, the byte of a line break can be one half of another character.
            let is_whole = match encoding {
                Encoding::Utf8 => true,
                Encoding::Utf16Le if !line.len().is_multiple_of(2) => {
                    self.input.by_ref().take(1).read_to_end(&mut line)?;
                    line.ends_with(&[b'\n', 0])
                }
                Encoding::Utf16Le => false,
                Encoding::Utf16Be => line.len().is_multiple_of(2) && line.ends_with(&[0, b'\n']),
            };
            if is_whole || count == 0 {
                if line.is_empty() {
                    return Ok(None);
                }
                let not_unicode =
                    |error: NotUnicode| io::Error::new(io::ErrorKind::InvalidData, format!("the text {error}"));
                let text = encoding.decode(&line[mark..]).map_err(not_unicode)?;
                let text = text.strip_suffix('\n').unwrap_or(&text);
                return Ok(Some(text.strip_suffix('\r').unwrap_or(text).to_owned()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a text in each way that editors save it: UTF-8 and both UTF-16 byte orders, with and without a mark.
    fn saved(text: &str) -> Vec<Vec<u8>> {
        let little_endian: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big_endian: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        let marked = |mark: &[u8], bytes: &[u8]| [mark, bytes].concat();
        let marked = [
            marked(b"\xef\xbb\xbf", text.as_bytes()),
            marked(b"\xff\xfe", &little_endian),
            marked(b"\xfe\xff", &big_endian),
        ];
        marked.into_iter().chain([text.as_bytes().to_vec(), little_endian, big_endian]).collect()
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
        // The same word in Windows-1252 and in GBK, half a character of UTF-16, and a broken pair.
        for bytes in [&b"gr\xfc\xdfe"[..], b"\xcd\xcb\xbf\xee", b"\xff\xfea", b"\xff\xfe\x00\xd8"] {
            assert_eq!(decoded(bytes), Err(NotUnicode), "{bytes:?}");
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
        let legacy_error = Lines::new(&b"gr\xfc\xdfe\n"[..], 100).next_line().unwrap_err();
        assert_eq!(legacy_error.kind(), io::ErrorKind::InvalidData);
    }
}
