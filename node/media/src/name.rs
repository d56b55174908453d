//! Cleans the names of uploaded files, and writes them into headers.
//! Invariant: a name contains no path and no invisible characters, and cannot end the header that it is written into.
//! Source: RFC 6266, RFC 8187.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proto::client::limits::ATTACHMENT_NAME_BYTES_MAX;
use unicode_segmentation::UnicodeSegmentation;

/// The bytes that are percent-encoded in a header.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The name of a file that was uploaded without one.
const DEFAULT_NAME: &str = "file";
/// Longest part after the last dot that counts as the ending of a file's name, in bytes.
const EXTENSION_BYTES_MAX: usize = 16;

/// Whether a character is invisible or reverses the text around it. With one of them, `exe.gpj` looks like `jpg.exe`.
fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{61c}')
}

/// Whether a character joins or separates its neighbours, as Persian, Hindi and many emoji need it.
fn is_joiner(c: char) -> bool {
    matches!(c, '\u{200c}' | '\u{200d}')
}

/// Removes the invisible characters, except for joiners between two characters that can need them.
fn visible(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        let can_need_it = |c: char| !c.is_ascii() && !is_hidden(c);
        let is_between =
            out.chars().next_back().is_some_and(can_need_it) && chars.peek().copied().is_some_and(can_need_it);
        if !is_hidden(c) || is_joiner(c) && is_between {
            out.push(c);
        }
    }
    out
}

/// The part of a name after its last dot, if it says what kind of file it is: `pdf`, but not the end of `Offer of 23.12`.
fn ending(name: &str) -> Option<&str> {
    let (stem, ending) = name.rsplit_once('.')?;
    let is_ending = (1..=EXTENSION_BYTES_MAX).contains(&ending.len())
        && ending.bytes().all(|byte| byte.is_ascii_alphanumeric())
        && ending.bytes().any(|byte| byte.is_ascii_alphabetic());
    (is_ending && !stem.is_empty()).then_some(ending)
}

/// The longest beginning of a text with at most this many bytes that splits no character, however many parts the character has.
fn truncated(text: &str, bytes_max: usize) -> &str {
    let ends = text.grapheme_indices(true).map(|(at, character)| at + character.len());
    // A character with hundreds of accents is split all the same.
    let end = ends.take_while(|end| *end <= bytes_max).last().unwrap_or_else(|| text.floor_char_boundary(bytes_max));
    &text[..end]
}

/// The cleaned form of a name. A name that is too long keeps its ending.
pub fn clean(given: &str) -> String {
    let last = given.rsplit(['/', '\\']).next().unwrap_or_default();
    let name = visible(last);
    let is_edge = |c: char| c.is_whitespace() || c == '.';
    let name = name.trim_matches(is_edge);
    if name.is_empty() {
        return DEFAULT_NAME.to_owned();
    }
    if name.len() <= ATTACHMENT_NAME_BYTES_MAX {
        return name.to_owned();
    }
    match ending(name) {
        Some(ending) => joined(&name[..name.len() - ending.len() - 1], ending),
        None => truncated(name, ATTACHMENT_NAME_BYTES_MAX).to_owned(),
    }
}

/// The name with another ending, for a file that was converted to another format.
pub fn with_extension(name: &str, new: &str) -> String {
    let Some(old) = ending(name) else { return joined(name, new) };
    let is_same = old.eq_ignore_ascii_case(new) || new == "jpg" && old.eq_ignore_ascii_case("jpeg");
    if is_same { name.to_owned() } else { joined(&name[..name.len() - old.len() - 1], new) }
}

fn joined(stem: &str, ending: &str) -> String {
    format!("{}.{ending}", truncated(stem, ATTACHMENT_NAME_BYTES_MAX - ending.len() - 1))
}

/// The value of a `Content-Disposition` header. `how`: `inline` or `attachment`.
pub fn disposition(how: &str, name: &str) -> String {
    // The plain name is for old clients: only letters, digits and harmless characters.
    let plain = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ' ') { c } else { '_' };
    let (plain, encoded) = (name.chars().map(plain).collect::<String>(), utf8_percent_encode(name, ENCODED));
    format!("{how}; filename=\"{plain}\"; filename*=UTF-8''{encoded}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_no_path_and_holds_nothing_that_is_not_seen() {
        for (given, kept) in [
            ("bill.pdf", "bill.pdf"),
            ("grüße 你好.png", "grüße 你好.png"),
            ("/etc/passwd", "passwd"),
            ("..\\..\\win.ini", "win.ini"),
            ("../..", "file"),
            ("", "file"),
            (" . ", "file"),
            (".htaccess", "htaccess"),
            ("a\r\nSet-Cookie: b=c", "aSet-Cookie: b=c"),
            ("photo\u{202e}gpj.exe", "photogpj.exe"),
            ("zero\u{200b}width\u{feff}.txt", "zerowidth.txt"),
            ("nul\0byte", "nulbyte"),
            ("in\u{200d}voice.p\u{200c}df", "invoice.pdf"),
            // Persian and many emoji need a joiner.
            ("می\u{200c}خواهم.txt", "می\u{200c}خواهم.txt"),
            ("👩\u{200d}💻.png", "👩\u{200d}💻.png"),
        ] {
            assert_eq!(clean(given), kept, "{given:?}");
        }
        let long = clean(&"你".repeat(200));
        assert!(long.len() <= ATTACHMENT_NAME_BYTES_MAX && long.chars().all(|c| c == '你'));
        let long = with_extension(&"n".repeat(255), "jpg");
        assert!(long.len() == ATTACHMENT_NAME_BYTES_MAX && long.ends_with("n.jpg"));
    }

    #[test]
    fn a_name_that_is_too_long_keeps_its_ending_and_whole_characters() {
        assert_eq!(clean(&format!("{}.pdf", "退".repeat(84))), format!("{}.pdf", "退".repeat(83)));
        assert_eq!(clean(&format!("{}.pdf", "退".repeat(83))), format!("{}.pdf", "退".repeat(83)), "it fits");
        // Five characters of three or four bytes are one family, and a letter stands before its accent.
        let family = "👨\u{200d}👩\u{200d}👧";
        assert_eq!(clean(&format!("{}.jpeg", family.repeat(20))), format!("{}.jpeg", family.repeat(13)));
        let accents = clean(&"e\u{301}".repeat(100));
        assert_eq!(accents, "e\u{301}".repeat(85));
        assert_eq!(clean(&format!("e{}", "\u{301}".repeat(300))).len(), ATTACHMENT_NAME_BYTES_MAX);
        let sentence = format!("1.{}", "Es war einmal ".repeat(30));
        assert!(clean(&sentence).starts_with("1.Es war") && clean(&sentence).len() == ATTACHMENT_NAME_BYTES_MAX);
    }

    #[test]
    fn a_name_gets_another_ending_only_for_another_format() {
        for (name, ending, kept) in [
            ("a.b.webp", "png", "a.b.png"),
            ("photo.JPG", "jpg", "photo.JPG"),
            ("photo.jpeg", "jpg", "photo.jpeg"),
            ("photo.HEIC", "jpg", "photo.jpg"),
            ("photo", "jpg", "photo.jpg"),
            ("Screenshot 23.12.2026 at 10.14", "png", "Screenshot 23.12.2026 at 10.14.png"),
        ] {
            assert_eq!(with_extension(name, ending), kept, "{name}");
        }
    }

    #[test]
    fn no_name_ends_its_header_or_begins_another() {
        let corpus = [
            "plain.txt",
            "quote\".txt",
            "back\\slash.txt",
            "semi;colon=1.txt",
            "a\"; filename=\"evil.html",
            "percent%0d%0aX: y",
            "line\r\nSet-Cookie: a=b",
            "nul\0.txt",
            "tab\t.txt",
            "ümläut.txt",
            "你好.png",
            "🙂.gif",
            "\u{202e}txt.exe",
            "'single''.txt",
            "<script>.html",
            "*.txt",
            "utf-8''x",
        ];
        for given in corpus {
            for name in [given.to_owned(), clean(given)] {
                let header = disposition("attachment", &name);
                assert!(header.bytes().all(|byte| (0x20..0x7f).contains(&byte)), "{header}");
                let rest = header.strip_prefix("attachment; filename=\"").unwrap();
                let (plain, rest) = rest.split_once('"').unwrap();
                assert!(!plain.contains(['\\', ';', '%']), "{header}");
                let encoded = rest.strip_prefix("; filename*=UTF-8''").unwrap();
                assert!(!encoded.contains(['"', ';', '\'', ' ', '*']), "{header}");
                assert_eq!(decoded(encoded), name, "{header}");
                assert!(actix_web::http::header::HeaderValue::from_str(&header).is_ok());
            }
        }
    }

    fn decoded(text: &str) -> String {
        let mut bytes = Vec::new();
        let mut rest = text.as_bytes();
        while let Some((first, after)) = rest.split_first() {
            rest = after;
            match first {
                b'%' => {
                    let (hex, after) = rest.split_at(2);
                    bytes.push(u8::from_str_radix(std::str::from_utf8(hex).unwrap(), 16).unwrap());
                    rest = after;
                }
                byte => bytes.push(*byte),
            }
        }
        String::from_utf8(bytes).unwrap()
    }
}
