//! Decodes an email, a web page or a file in its declared charset, or else in the one that `chardetng` guesses.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

/// How much is given to `chardetng` after the first byte outside ASCII, in bytes. It is slow on large texts.
const SAMPLE_BYTES: usize = 64 << 10;
/// A top-level domain, for which `chardetng` expects Windows-1252.
const WESTERN_DOMAIN: &[u8] = b"fr";

#[derive(Debug)]
pub struct Decoded {
    pub text: String,
    /// The name of the encoding that was used.
    pub encoding: &'static str,
    /// Whether that is a legacy encoding which was not declared.
    pub is_guessed: bool,
    /// Whether invalid bytes were replaced by U+FFFD.
    pub has_errors: bool,
}

/// `label` is the declared charset, such as `gb2312`. A byte order mark takes precedence over it.
pub fn decode(bytes: &[u8], label: Option<&str>) -> Decoded {
    let labeled = label.and_then(|label| Encoding::for_label_no_replacement(label.as_bytes()));
    let declared = Encoding::for_bom(bytes).map(|(encoding, _)| encoding).or(labeled);
    // Programs declare ASCII or Latin-1 by default, and any bytes are valid in it, so that label is only a hint.
    let encoding = declared.filter(|encoding| *encoding != WINDOWS_1252).unwrap_or_else(|| {
        let end = bytes.len().min(Encoding::ascii_valid_up_to(bytes) + SAMPLE_BYTES);
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Allow);
        detector.feed(&bytes[..end], end == bytes.len());
        detector.guess(declared.map(|_| WESTERN_DOMAIN), Utf8Detection::Allow)
    });
    let (text, _, has_errors) = encoding.decode(bytes);
    let is_guessed = encoding != UTF_8 && Some(encoding) != declared;
    Decoded { text: text.into_owned(), encoding: encoding.name(), is_guessed, has_errors }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_precedes_label_and_label_precedes_guess() {
        for (bytes, label, text, is_guessed) in [
            (&b"\xff\xfeH\0i\0"[..], Some("gbk"), "Hi", false),
            // These bytes are valid UTF-8 too.
            (b"\xd0\xbb\xd0\xbb", Some(" GB2312"), "谢谢", false),
            (b"\xa35", Some("iso-8859-1"), "£5", false),
            ("Grüße".as_bytes(), Some("iso-8859-1"), "Grüße", false),
            ("退款".as_bytes(), None, "退款", false),
            (b"Gr\xfc\xdfe", Some("unknown"), "Grüße", true),
            (b"\x1b$B$\"$$\x1b(B", None, "あい", true),
        ] {
            let decoded = decode(bytes, label);
            assert_eq!((decoded.text.as_str(), decoded.is_guessed, decoded.has_errors), (text, is_guessed, false));
        }
    }

    #[test]
    fn sample_may_end_inside_a_character() {
        let text = "退".repeat(SAMPLE_BYTES);
        assert_eq!(decode(text.as_bytes(), None).text, text);
    }
}
