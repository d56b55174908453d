//! Reads a text file, and warns if its characters may be wrong.

use super::{Collector, Result, text, unsupported};
use crate::charset::{self, Decoded};

/// The part of a web page in which its `meta` element is looked for, in bytes.
const HEAD_BYTES: usize = 2_048;

/// Returns the text with `\n` as its line break, and without control characters. `label` is the charset of an HTTP
/// response.
pub fn read(bytes: &[u8], label: Option<&str>, out: &mut Collector) -> Result<String> {
    let label = label.map(str::to_owned).or_else(|| meta_charset(bytes));
    let Decoded { text: decoded, encoding, is_guessed, has_errors } = charset::decode(bytes, label.as_deref());
    let controls = decoded.bytes().filter(|byte| matches!(byte, 0..=8 | 14..=25)).count();
    if controls > 4 && controls * 100 > decoded.len() {
        return Err(unsupported(
            "files of this type",
            "use CSV, xlsx, docx, PDF, JSON, Markdown or HTML, with text in UTF-8",
        ));
    }
    if is_guessed {
        out.warn("", format_args!("the file was read as {encoding}; if characters look wrong, save it as UTF-8"));
    }
    let decoded = text::clean(&decoded);
    if has_errors && let Some(at) = decoded.lines().position(|line| line.contains(char::REPLACEMENT_CHARACTER)) {
        let message = format_args!("some characters are not valid {encoding} and were replaced");
        out.warn(&format!("line {}", at + 1), message);
    }
    Ok(decoded)
}

/// Returns the legacy charset in the `meta` element of a web page.
fn meta_charset(bytes: &[u8]) -> Option<String> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(HEAD_BYTES)]).to_ascii_lowercase();
    let label = head.split_once("<meta")?.1.split_once("charset=")?.1.trim_start_matches(['"', '\'']);
    let label = label.split(['"', '\'', '>', ' ', '/', ';']).next()?;
    (head.trim_start().starts_with('<') && !label.starts_with("utf")).then(|| label.to_owned())
}
