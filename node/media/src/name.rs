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
/// The maximum length of a file extension, in bytes.
const EXTENSION_BYTES_MAX: usize = 16;

/// Whether a character is invisible or reverses the text around it. With one of them, `exe.gpj` looks like `jpg.exe`.
fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{61c}')
}

/// Whether a character joins or separates its neighbours. Persian, Hindi and many emoji need these.
fn is_joiner(c: char) -> bool {
    matches!(c, '\u{200c}' | '\u{200d}')
}

/// Removes the invisible characters, except for joiners between two characters that can need them.
fn visible(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        let may_need_joiner = |c: char| !c.is_ascii() && !is_hidden(c);
        let is_between =
            out.chars().next_back().is_some_and(may_need_joiner) && chars.peek().copied().is_some_and(may_need_joiner);
        if !is_hidden(c) || is_joiner(c) && is_between {
            out.push(c);
        }
    }
    out
}

/// The part of a name after its last dot, if it looks like a file extension: `pdf`, but not the end of
/// `Offer of 23.12`.
fn extension(name: &str) -> Option<&str> {
    let (stem, extension) = name.rsplit_once('.')?;
    let is_extension = (1..=EXTENSION_BYTES_MAX).contains(&extension.len())
        && extension.bytes().all(|byte| byte.is_ascii_alphanumeric())
        && extension.bytes().any(|byte| byte.is_ascii_alphabetic());
    (is_extension && !stem.is_empty()).then_some(extension)
}

/// The longest prefix of at most `bytes_max` bytes that does not split a grapheme cluster.
fn truncated(text: &str, bytes_max: usize) -> &str {
    let ends = text.grapheme_indices(true).map(|(at, character)| at + character.len());
    // A cluster that exceeds the limit by itself, such as a letter with hundreds of accents, is split anyway.
    let end = ends.take_while(|end| *end <= bytes_max).last().unwrap_or_else(|| text.floor_char_boundary(bytes_max));
    &text[..end]
}

/// Cleans a file name. A name that is too long is truncated but keeps its extension.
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
    match extension(name) {
        Some(extension) => joined(&name[..name.len() - extension.len() - 1], extension),
        None => truncated(name, ATTACHMENT_NAME_BYTES_MAX).to_owned(),
    }
}

/// Replaces the extension of a file that was converted to another format.
pub fn with_extension(name: &str, new: &str) -> String {
    let Some(old) = extension(name) else { return joined(name, new) };
    let is_same = old.eq_ignore_ascii_case(new) || new == "jpg" && old.eq_ignore_ascii_case("jpeg");
    if is_same { name.to_owned() } else { joined(&name[..name.len() - old.len() - 1], new) }
}

fn joined(stem: &str, extension: &str) -> String {
    format!("{}.{extension}", truncated(stem, ATTACHMENT_NAME_BYTES_MAX - extension.len() - 1))
}

/// The value of a `Content-Disposition` header. `kind` is `inline` or `attachment`.
pub fn disposition(kind: &str, name: &str) -> String {
    // The plain name is for old clients: only letters, digits and harmless characters.
    let plain = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ' ') { c } else { '_' };
    let (plain, encoded) = (name.chars().map(plain).collect::<String>(), utf8_percent_encode(name, ENCODED));
    format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''{encoded}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clean_removes_paths_and_invisible_characters() {
        for (given, expected) in [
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
            assert_eq!(clean(given), expected, "{given:?}");
        }
        let long = clean(&"你".repeat(200));
        assert!(long.len() <= ATTACHMENT_NAME_BYTES_MAX && long.chars().all(|c| c == '你'));
        let long = with_extension(&"n".repeat(255), "jpg");
        assert!(long.len() == ATTACHMENT_NAME_BYTES_MAX && long.ends_with("n.jpg"));
    }

    #[test]
    fn long_name_keeps_its_extension_and_whole_characters() {
        assert_eq!(clean(&format!("{}.pdf", "退".repeat(84))), format!("{}.pdf", "退".repeat(83)));
        assert_eq!(clean(&format!("{}.pdf", "退".repeat(83))), format!("{}.pdf", "退".repeat(83)), "it fits");
        // The family emoji consists of five code points of three or four bytes. A letter must stay with its accent.
        let family = "👨\u{200d}👩\u{200d}👧";
        assert_eq!(clean(&format!("{}.jpeg", family.repeat(20))), format!("{}.jpeg", family.repeat(13)));
        let accents = clean(&"e\u{301}".repeat(100));
        assert_eq!(accents, "e\u{301}".repeat(85));
        assert_eq!(clean(&format!("e{}", "\u{301}".repeat(300))).len(), ATTACHMENT_NAME_BYTES_MAX);
        let sentence = format!("1.{}", "Es war einmal ".repeat(30));
        assert!(clean(&sentence).starts_with("1.Es war") && clean(&sentence).len() == ATTACHMENT_NAME_BYTES_MAX);
    }

    #[test]
    fn extension_changes_only_with_the_format() {
        for (name, extension, expected) in [
            ("a.b.webp", "png", "a.b.png"),
            ("photo.JPG", "jpg", "photo.JPG"),
            ("photo.jpeg", "jpg", "photo.jpeg"),
            ("photo.HEIC", "jpg", "photo.jpg"),
            ("photo", "jpg", "photo.jpg"),
            ("Screenshot 23.12.2026 at 10.14", "png", "Screenshot 23.12.2026 at 10.14.png"),
        ] {
            assert_eq!(with_extension(name, extension), expected, "{name}");
        }
    }

    #[test]
    fn file_name_cannot_inject_into_the_header() {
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
