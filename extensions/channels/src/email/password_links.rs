//! Removes teammates' password links from an incoming email, such as an answer to an invitation or its bounce.
//! Invariant: this happens before the email is read, so no text, file or original has the secret of a link.

use super::mime::Part;
use base64ct::{Base64, Encoding};
use bytes::Bytes;
use mail_parser::MimeHeaders;

/// A link is `invite.STAMP.SECRET` or `invite.STAMP-ADDRESS.SECRET`, with these lengths.
const KIND: &[u8] = b"invite";
const STAMP_DIGITS: usize = 24;
const SECRET_CHARS: usize = 43;
/// Bytes between the first stamp and the secret, with room for escapes.
const ADDRESS_BYTES_MAX: usize = 32;
/// Bytes that a mail client can insert between two characters.
const GAP_BYTES_MAX: usize = 32;
/// What mail clients insert into HTML when they wrap or quote a line.
const HTML_GAPS: [&[u8]; 5] = [b"<wbr>", b"<br>", b"<br/>", b"<br />", b"&gt;"];
/// Levels of attached emails that are examined.
const DEPTH_MAX: usize = 4;
/// Bytes that make one line of base 64. Source: RFC 2045, section 6.8.
const BASE64_LINE_BYTES: usize = 57;

/// The email with `x` in place of each secret. Any other email is returned as it is.
pub(super) fn redacted(raw: Bytes) -> Bytes {
    redact(&raw, DEPTH_MAX).map_or(raw, Bytes::from)
}

/// `None`: there is no link. `depth` is 0 for a text, which has no parts.
fn redact(bytes: &[u8], depth: usize) -> Option<Vec<u8>> {
    let rewritten = depth.checked_sub(1).and_then(|depth| redact_parts(bytes, depth));
    let secrets = find_secrets(rewritten.as_deref().unwrap_or(bytes));
    if secrets.is_empty() {
        return rewritten;
    }
    let mut out = rewritten.unwrap_or_else(|| bytes.to_vec());
    secrets.into_iter().for_each(|at| out[at] = b'x');
    Some(out)
}

/// Rewrites the parts in which an encoding can hide a link. `None`: they have none.
fn redact_parts(raw: &[u8], depth: usize) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let mut copied = 0;
    for part in Part::parse_email_header(raw).ok()?.leaves().ok()? {
        let is_base64 =
            part.headers.content_transfer_encoding().is_some_and(|name| name.trim().eq_ignore_ascii_case("base64"));
        let is_email = part.media_type().0 == "message"
            || part.headers.attachment_name().is_some_and(|name| name.to_ascii_lowercase().ends_with(".eml"));
        let depth = if is_email { depth } else { 0 };
        let body = if is_base64 && (is_email || part.media_type().0 == "text") {
            redact(&part.decoded(), depth).map(|bytes| encode_base64(&bytes))
        } else if is_email {
            redact(part.body, depth)
        } else {
            None
        };
        let Some(body) = body else { continue };
        // The body of a part is a slice of the email.
        let start = part.body.as_ptr().addr() - raw.as_ptr().addr();
        out.extend_from_slice(&raw[copied..start]);
        out.extend(body);
        copied = start + part.body.len();
    }
    if copied == 0 {
        return None;
    }
    out.extend_from_slice(&raw[copied..]);
    Some(out)
}

fn encode_base64(bytes: &[u8]) -> Vec<u8> {
    let lines: Vec<String> = bytes.chunks(BASE64_LINE_BYTES).map(Base64::encode_string).collect();
    lines.join("\r\n").into_bytes()
}

/// The positions of the characters of all secrets.
fn find_secrets(bytes: &[u8]) -> Vec<usize> {
    let mut found = Vec::new();
    for at in memchr::memchr_iter(KIND[0], bytes) {
        let mut reader = Reader { bytes, at };
        if reader.skip_to_secret() {
            let is_secret = |at: &usize| bytes[*at].is_ascii_alphanumeric() || b"-_".contains(&bytes[*at]);
            found.extend(reader.take(SECRET_CHARS).take_while(is_secret));
        }
    }
    found
}

/// Returns the positions of a text without line breaks, quote markers, the `=` of quoted-printable and the zeros of
/// UTF-16.
struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl Iterator for Reader<'_> {
    type Item = usize;

    fn next(&mut self) -> Option<usize> {
        let end = self.at + GAP_BYTES_MAX;
        while self.at <= end {
            let at = self.at;
            let byte = *self.bytes.get(at)?;
            let gap = HTML_GAPS.iter().find(|gap| gap[0] == byte && self.bytes[at..].starts_with(gap));
            self.at += gap.map_or(1, |gap| gap.len());
            if gap.is_none() && !byte.is_ascii_whitespace() && !b">=\0".contains(&byte) {
                return Some(at);
            }
        }
        None
    }
}

impl Reader<'_> {
    fn byte(&mut self) -> Option<u8> {
        self.next().map(|at| self.bytes[at])
    }

    fn skip_to_secret(&mut self) -> bool {
        KIND.iter().all(|expected| self.byte() == Some(*expected))
            && self.skip_past_dot(2)
            && (0..STAMP_DIGITS).all(|_| self.byte().is_some_and(|byte| byte.is_ascii_hexdigit()))
            && self.skip_past_dot(ADDRESS_BYTES_MAX)
    }

    /// Quoted-printable can write a dot as `=2E`. Stamps are in lower case.
    fn skip_past_dot(&mut self, bytes_max: usize) -> bool {
        (0..bytes_max).any(|_| matches!(self.byte(), Some(b'.' | b'E')))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link() -> String {
        format!("https://chat.example/console/?site=shop#invite.{0}-{0}.{1}", "a1".repeat(12), "Q".repeat(SECRET_CHARS))
    }

    fn redacted_text(raw: String) -> String {
        String::from_utf8(redacted(raw.into()).to_vec()).unwrap()
    }

    #[test]
    fn a_secret_is_removed_wherever_its_link_is_split() {
        let link = link();
        for at in 0..link.len() {
            for gap in ["\r\n> > ", "=\r\n", "<wbr>", "<br>&gt; "] {
                let raw = format!("From: ann@shop.example\r\n\r\n{}{gap}{}\r\nThanks", &link[..at], &link[at..]);
                assert_eq!(redacted_text(raw.clone()), raw.replace('Q', "x"));
            }
        }
        assert!(!redacted_text(format!("\r\n{}", link.replace('.', "=2E"))).contains('Q'));
    }

    #[test]
    fn a_secret_is_removed_from_base64_in_an_attached_email() {
        let bounce = |text: &str| {
            let body = String::from_utf8(encode_base64(text.as_bytes())).unwrap();
            format!(
                "Content-Type: multipart/report; boundary=b\r\n\r\n--b\r\n\r\nFailed\r\n--b\r\n\
                 Content-Type: message/rfc822\r\n\r\nContent-Transfer-Encoding: base64\r\n\r\n{body}\r\n--b--\r\n"
            )
        };
        assert_eq!(redacted_text(bounce(&link())), bounce(&link().replace('Q', "x")));
    }

    #[test]
    fn other_invitations_are_kept() {
        let raw = "From: ann@shop.example\r\n\r\nI sent an invite. Does https://invite.shop.example/1.2 work?";
        assert_eq!(redacted_text(raw.to_owned()), raw);
    }
}
