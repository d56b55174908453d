//! Splits MIME bodies into their parts, within fixed limits. `mail_parser` only gets headers and single parts, because
//! it does not limit nesting.
//! Invariant: time and memory are linear in the input. An attached email is one part and is never parsed. Source: RFC
//! 2045, RFC 2046.

use super::mime_parameters;
use knowledge::charset;
use mail_parser::parsers::MessageStream;
use mail_parser::{HeaderName, HeaderValue, Message, MessageParser, MimeHeaders};
use std::borrow::Cow;

/// Size of the header of an email, in bytes. Mail servers accept about 100 KiB.
const HEADER_BYTES_MAX: usize = 128 << 10;
/// Size of the header of a part, in bytes.
const PART_HEADER_BYTES_MAX: usize = 8 << 10;
/// Parts of an email, or fields of a form.
pub const PARTS_MAX: usize = 256;
/// Levels of multipart nesting. Mail clients use up to five.
const DEPTH_MAX: usize = 16;
/// Length of a boundary, in bytes. The standard allows 70.
const BOUNDARY_BYTES_MAX: usize = 256;
/// Size of a header field whose charset is detected, in bytes.
const DETECTED_BYTES_MAX: usize = 2 << 10;
/// Names of the transfer encoding uuencode.
const UUENCODE_NAMES: [&str; 3] = ["x-uuencode", "uuencode", "x-uue"];

/// The limit that an email or a form exceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LimitExceeded {
    #[error("a header must not exceed {0} bytes")]
    Header(usize),
    #[error("an email or form must not have more than {PARTS_MAX} parts")]
    Parts,
    #[error("the parts of an email must not be nested more than {DEPTH_MAX} levels deep")]
    Depth,
}

/// An email or one of its parts.
pub struct Part<'a> {
    pub headers: Message<'a>,
    /// The body in its transfer encoding.
    pub body: &'a [u8],
    /// True if the email has this part both as plain text and as HTML.
    pub is_alternative: bool,
}

impl<'a> Part<'a> {
    /// Parses the header of an email, without looking at its body.
    pub fn parse_email_header(raw: &'a [u8]) -> Result<Part<'a>, LimitExceeded> {
        Part::parse(raw, HEADER_BYTES_MAX)
    }

    fn parse(raw: &'a [u8], header_bytes_max: usize) -> Result<Part<'a>, LimitExceeded> {
        let start = &raw[..raw.len().min(header_bytes_max + 1)];
        let mut header_bytes = 0;
        for line in start.split_inclusive(|byte| *byte == b'\n') {
            header_bytes += line.len();
            if matches!(line, b"\n" | b"\r\n") {
                break;
            }
        }
        if header_bytes > header_bytes_max {
            return Err(LimitExceeded::Header(header_bytes_max));
        }
        let (header, body) = raw.split_at(header_bytes);
        let parser = MessageParser::new().with_minimal_headers().with_message_ids().default_header_ignore();
        let empty = || Message { parts: vec![Default::default()], ..Message::default() };
        let mut headers = parser.parse_headers(header).unwrap_or_else(empty);
        parse_misread_fields(&mut headers, header);
        Ok(Part { headers, body, is_alternative: false })
    }

    /// The names and undecoded values of all header fields.
    pub fn fields(&self) -> impl Iterator<Item = (&str, Cow<'_, str>)> {
        self.headers.headers().iter().map(|field| {
            let value = self.headers.raw_message.get(field.offset_start as usize..field.offset_end as usize);
            (field.name(), String::from_utf8_lossy(value.unwrap_or_default()))
        })
    }

    /// The media type in lower case, such as `("text", "plain")`.
    pub fn media_type(&self) -> (&str, &str) {
        self.headers.content_type().map_or(("text", "plain"), |kind| (kind.ctype(), kind.subtype().unwrap_or("plain")))
    }

    /// A parameter of the `Content-Type`.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.headers.content_type()?.attribute(name)
    }

    pub fn is_html(&self) -> bool {
        self.media_type() == ("text", "html")
    }

    /// Whether this is text of the message, as opposed to a file. A multipart body that cannot be split counts as text.
    pub fn is_text(&self) -> bool {
        let is_attachment = self.headers.content_disposition().is_some_and(|value| value.is_attachment());
        let is_text = matches!(self.media_type(), ("text", "plain" | "html") | ("multipart", _));
        is_text && !is_attachment && self.headers.attachment_name().is_none()
    }

    /// The body without its transfer encoding. Nothing else is changed.
    pub fn decoded(&self) -> Cow<'a, [u8]> {
        let encoding = self.headers.content_transfer_encoding().unwrap_or_default().trim();
        if encoding.eq_ignore_ascii_case("base64") {
            // Characters outside the alphabet are ignored, and missing padding is tolerated.
            let is_digit = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/=".contains(byte);
            let mut digits = Vec::with_capacity(self.body.len() + 1);
            digits.extend(self.body.iter().copied().filter(is_digit).chain([b'=']));
            return Cow::Owned(MessageStream::new(&digits).decode_base64_mime(b"").1.into_owned());
        }
        if encoding.eq_ignore_ascii_case("quoted-printable") {
            let (end, bytes) = MessageStream::new(self.body).decode_quoted_printable_mime(b"");
            // A body that is not valid is kept as it is.
            return if end == usize::MAX { Cow::Borrowed(self.body) } else { bytes };
        }
        if UUENCODE_NAMES.iter().any(|name| encoding.eq_ignore_ascii_case(name)) {
            return uudecode(self.body).map_or(Cow::Borrowed(self.body), Cow::Owned);
        }
        Cow::Borrowed(self.body)
    }

    /// The texts and files of an email, in order.
    pub fn leaves(self) -> Result<Vec<Part<'a>>, LimitExceeded> {
        let (mut leaves, mut parts_left) = (Vec::new(), PARTS_MAX);
        self.collect(0, &mut parts_left, &mut leaves)?;
        Ok(leaves)
    }

    fn collect(self, depth: usize, parts_left: &mut usize, leaves: &mut Vec<Part<'a>>) -> Result<(), LimitExceeded> {
        let children = match self.parameter("boundary").filter(|_| self.media_type().0 == "multipart") {
            Some(_) if depth == DEPTH_MAX => return Err(LimitExceeded::Depth),
            Some(boundary) => split(self.body, boundary)?,
            None => Vec::new(),
        };
        if children.is_empty() {
            leaves.push(self);
            return Ok(());
        }
        *parts_left = parts_left.checked_sub(children.len()).ok_or(LimitExceeded::Parts)?;
        let first = leaves.len();
        for child in children {
            child.collect(depth + 1, parts_left, leaves)?;
        }
        let added = &mut leaves[first..];
        let has = |is_html| added.iter().any(|part| part.is_text() && part.is_html() == is_html);
        if self.media_type().1 == "alternative" && has(true) && has(false) {
            added.iter_mut().for_each(|part| part.is_alternative = true);
        }
        Ok(())
    }
}

/// Decodes a subject, a sender's name or a file name that is neither encoded nor UTF-8, as older scripts send them, and
/// parameters that `mail_parser` misreads. Addresses never change, because the mail server has verified the raw ones.
fn parse_misread_fields(headers: &mut Message<'_>, raw: &[u8]) {
    use HeaderName::{ContentDisposition, ContentType, From, ReplyTo, Subject};
    // A body can be UTF-16, but a header cannot.
    let label = headers.content_type().and_then(|kind| kind.attribute("charset")).map(str::to_ascii_lowercase);
    let label = label.filter(|label| !label.starts_with("utf"));
    let Some(root) = headers.parts.first_mut() else { return };
    for name in [Subject, From, ReplyTo, ContentType, ContentDisposition] {
        let Some(field) = root.headers.iter_mut().rfind(|field| field.name == name) else { continue };
        let bytes = raw.get(field.offset_start as usize..field.offset_end as usize).unwrap_or_default();
        if bytes.len() > DETECTED_BYTES_MAX {
            continue;
        }
        let utf8 = std::str::from_utf8(bytes).ok();
        let decoded = utf8.is_none().then(|| charset::decode(bytes, label.as_deref()).text);
        let has_parameters = matches!(name, ContentType | ContentDisposition);
        let simplified = decoded.as_deref().or(utf8).filter(|_| has_parameters).and_then(mime_parameters::simplified);
        let Some(mut text) = simplified.or(decoded) else { continue };
        text.push('\n');
        let mut stream = MessageStream::new(text.as_bytes());
        let value = match name {
            Subject => stream.parse_unstructured(),
            From | ReplyTo => stream.parse_address(),
            _ => stream.parse_content_type(),
        };
        if addresses(&value) == addresses(&field.value) {
            field.value = value.into_owned();
        }
    }
}

fn addresses(value: &HeaderValue<'_>) -> Vec<Option<String>> {
    let Some(all) = value.as_address() else { return Vec::new() };
    all.iter().map(|one| one.address().map(str::to_owned)).collect()
}

/// `None`: the body is not valid. Its `begin` and `end` lines are optional. Source: POSIX, uuencode.
fn uudecode(body: &[u8]) -> Option<Vec<u8>> {
    let digit = |byte: &u8| (b' '..=b'`').contains(byte).then(|| (byte - b' ') & 63);
    let lines =
        body.split(|byte| b"\r\n".contains(byte)).filter(|line| !line.starts_with(b"begin ") && *line != b"end");
    let mut bytes = Vec::new();
    for (count, digits) in lines.filter_map(<[u8]>::split_first) {
        let end = bytes.len() + usize::from(digit(count)?);
        for group in digits.chunks(4) {
            let mut bits = 0_u32;
            for at in 0..4 {
                bits = (bits << 6) | u32::from(group.get(at).map_or(Some(0), digit)?);
            }
            bytes.extend_from_slice(&bits.to_be_bytes()[1..]);
        }
        if bytes.len() < end {
            return None;
        }
        bytes.truncate(end);
    }
    Some(bytes)
}

/// The parts of a multipart body. If the closing boundary is missing, the last part ends with the body.
pub fn split<'a>(body: &'a [u8], boundary: &str) -> Result<Vec<Part<'a>>, LimitExceeded> {
    if boundary.is_empty() || boundary.len() > BOUNDARY_BYTES_MAX {
        return Ok(Vec::new());
    }
    let delimiter = format!("--{boundary}");
    let (mut ranges, mut start) = (Vec::new(), None);
    for at in memchr::memmem::find_iter(body, &delimiter).filter(|at| *at == 0 || body[at - 1] == b'\n') {
        let rest = &body[at + delimiter.len()..];
        let padding = rest.iter().take_while(|byte| b" \t\r".contains(byte)).count();
        let is_last = rest.starts_with(b"--") && rest.get(2).is_none_or(u8::is_ascii_whitespace);
        if !is_last && rest.get(padding) != Some(&b'\n') {
            continue;
        }
        if let Some(start) = start.take() {
            // The line break before a boundary belongs to the boundary.
            let end = at - if body[..at].ends_with(b"\r\n") { 2 } else { 1 };
            ranges.push(start..end.max(start));
        }
        if is_last {
            break;
        }
        if ranges.len() == PARTS_MAX {
            return Err(LimitExceeded::Parts);
        }
        start = Some(at + delimiter.len() + padding + 1);
    }
    ranges.extend(start.map(|start| start..body.len()));
    ranges.into_iter().map(|range| Part::parse(&body[range], PART_HEADER_BYTES_MAX)).collect()
}
