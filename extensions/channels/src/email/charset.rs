//! Decodes the text of an email, also when its charset is missing or wrong.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use mail_parser::decoders::charsets::map::charset_decoder;

/// Charsets that mail clients declare by default, regardless of the actual encoding.
const DEFAULT_LABELS: [&str; 4] = ["us-ascii", "ascii", "iso-8859-1", "windows-1252"];
/// The escape sequence that switches ISO-2022-JP to Japanese.
const JAPANESE_ESCAPE: &str = "\x1b$B";

/// Returns the text, and whether its charset had to be guessed.
pub fn decode(bytes: &[u8], label: Option<&str>) -> (String, bool) {
    let label = label.unwrap_or("us-ascii").trim().to_ascii_lowercase();
    // Short texts in other charsets can be valid UTF-8 by chance, but hardly with several three-byte characters.
    let is_utf8 = |text: &str| {
        DEFAULT_LABELS.contains(&label.as_str()) || text.chars().filter(|c| c.len_utf8() > 2).nth(1).is_some()
    };
    let declared = charset_decoder(label.as_bytes()).filter(|_| !label.ends_with("ascii"));
    if let Ok(text) = std::str::from_utf8(bytes)
        && !text.contains(JAPANESE_ESCAPE)
        && (declared.is_none() || is_utf8(text))
    {
        return (text.to_owned(), false);
    }
    // Western European text has no such run of accented letters, but Chinese and Cyrillic text does.
    let is_mislabeled =
        DEFAULT_LABELS.contains(&label.as_str()) && bytes.windows(4).any(|run| run.iter().all(|byte| !byte.is_ascii()));
    let declared = declared.filter(|_| !is_mislabeled);
    if let Some(text) = declared.map(|decode| decode(bytes)).filter(|text| !text.contains(char::REPLACEMENT_CHARACTER))
    {
        return (text, false);
    }
    let count = |(valid, invalid): (usize, usize), chunk: std::str::Utf8Chunk<'_>| {
        let non_ascii = chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        (valid + non_ascii, invalid + usize::from(!chunk.invalid().is_empty()))
    };
    let (valid, invalid) = bytes.utf8_chunks().fold((0, 0), count);
    if valid > 2 * invalid {
        return (String::from_utf8_lossy(bytes).into_owned(), true);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Allow);
    detector.feed(bytes, true);
    (detector.guess(None, Utf8Detection::Allow).decode(bytes).0.into_owned(), true)
}
