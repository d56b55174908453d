//! Turns the body of a verified reply into a message: its text, its files, and a list of what was left out.
//! Invariant: if any text other than our own email is left out, the original is kept or the text is in `trimmed`.

use super::headers::{one_line, subject_line};
use super::html_text::{html_to_text, read_html};
use super::mime::{LimitExceeded, Part};
use super::reply::Reply;
use super::reply_text::{LINES_MAX, ReplyText, SentText, decode_format_flowed, extract_reply_text, is_subject_changed};
use super::{reply_address, smime, wrapped_credentials};
use host::File;
use knowledge::charset;
use proto::client::limits::{ATTACHMENT_BYTES_MAX, TEXT_BYTES_MAX};
use proto::ids::SessionId;
use sha2::{Digest, Sha256};

/// Bytes of plain text or HTML that are examined.
const READ_BYTES_MAX: usize = 512 << 10;
/// Bytes of an original that message filters examine.
const FILTERED_BYTES_MAX: usize = 256 << 10;
/// Bytes of HTML that are kept for display.
const HTML_BYTES_MAX: usize = 2 << 20;
/// Maximum number of files in one email. A session may upload 100 a day.
pub const FILES_MAX: usize = 64;
/// Bytes of left-out text that are shown to the agent.
const EXCERPT_BYTES_MAX: usize = 2_000;
/// Bytes of trimmed lines that are stored without the original.
const TRIMMED_BYTES_MAX: usize = 4 << 10;
/// Words of the HTML version that are looked up in the plain text.
const COMPARED_WORDS_MAX: usize = 200;
/// Headers that the original keeps. The others contain the reply address, which is a credential.
const PRESERVED_HEADERS: [&str; 4] = ["From", "Date", "Subject", "Message-ID"];
/// Bytes between the session id in an unsubscribe link and the end of its key: `?key=` and 32 digits.
const UNSUBSCRIBE_KEY_BYTES: usize = 37;
/// Entities that QQ Mail leaves in plain text.
const ENTITIES: [(&str, &str); 5] = [("&nbsp;", " "), ("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&amp;", "&")];
/// The header of a text that was unwrapped.
const UTF8_HEADER: &[u8] = b"Content-Type: text/plain; charset=utf-8\r\n\r\n";

/// The start of the omission that reports a changed subject.
pub(super) const SUBJECT_OMISSION: &str = "The subject is:";
/// The omission for an email without new text and without files.
pub(super) const NO_TEXT_OMISSION: &str = "No new text was found in the body.";

/// The first line of the note with the trimmed lines. The console does not show it.
pub(super) const TRIMMED_HEADING: &str = "Trimmed from the email:\n";

/// What is stored of a reply.
#[derive(Debug, Default)]
pub struct Content {
    pub text: String,
    /// The rest of a text that is too long for one message.
    pub overflow: String,
    /// Removed lines that the mail client probably added, such as `On Monday, Shop wrote:`. A signature comes last,
    /// below a line `-- `.
    pub trimmed: String,
    pub files: Vec<File>,
    /// The email with all its text but without its files, if `text` may be incomplete.
    pub original: Option<Vec<u8>>,
    /// The decoded text of `original` and `html`, for message filters. `None`: it is too long for them.
    pub original_text: Option<String>,
    /// The HTML version.
    pub html: Option<String>,
    /// The Content-IDs by which the HTML refers to files, each with its position in `files`.
    pub content_ids: Vec<(usize, String)>,
    /// What was left out, as sentences for the agent.
    pub omissions: Vec<String>,
}

/// A text part without its transfer encoding and without credentials.
struct Text<'a> {
    part: Part<'a>,
    bytes: Vec<u8>,
}

impl Reply {
    /// Parses the body. This can take a second, so do not call it on an async thread.
    pub fn content(&self, sent: &SentText) -> Result<Content, LimitExceeded> {
        let mut content = content_of(&self.raw, &self.id, self.to.session, sent)?;
        content.html = None;
        let recipients = self.recipients.iter().map(String::as_str);
        let is_other =
            |one: &&str| ![&sent.address, &self.from].iter().any(|own| reply_address::is_same_mailbox(one, own));
        let others: Vec<&str> = recipients.filter(is_other).collect();
        if !others.is_empty() {
            content
                .omissions
                .push(format!("It was also sent to {}. Replies in this chat do not reach them.", others.join(", ")));
        }
        Ok(content)
    }
}

/// Parses the body of the email with this id, which was sent to `session`.
pub(super) fn content_of(raw: &[u8], id: &str, session: SessionId, sent: &SentText) -> Result<Content, LimitExceeded> {
    let mut signed = Vec::new();
    let email = Part::parse_email_header(raw)?;
    let is_from_qq = email.fields().any(|(name, value)| name.eq_ignore_ascii_case("X-Mailer") && value.contains("QQ"));
    let kept = email.fields().filter(|(name, _)| PRESERVED_HEADERS.iter().any(|kept| name.eq_ignore_ascii_case(kept)));
    let header: String = kept.map(|(name, value)| format!("{name}: {}\r\n", value.trim())).collect();
    let subject = email.headers.subject().unwrap_or_default().to_owned();
    let (mut content, mut texts) = (Content::default(), Vec::new());
    if let Some(subject) = email.headers.subject().filter(|subject| is_subject_changed(subject, sent)) {
        let excerpt = &subject[..subject.floor_char_boundary(EXCERPT_BYTES_MAX)];
        content.omissions.push(format!("{SUBJECT_OMISSION} {}", subject_line(excerpt)));
    }
    let parts = smime::leaves(email, &mut signed)?;
    let has_text = parts.iter().any(|part| part.is_text() && !part.body.trim_ascii().is_empty());
    let mut wrapped: Vec<String> = Vec::new();
    for part in parts {
        if part.is_text() {
            texts.push(Text { bytes: redact(part.decoded().into_owned(), session, sent), part });
        } else {
            wrapped.extend(content.add_part(&part, has_text));
        }
    }
    if !wrapped.is_empty() {
        // The text outside a `winmail.dat` is usually a copy, but can also be only a server's disclaimer.
        let bytes = redact(wrapped.join("\n").into_bytes(), session, sent);
        let inner = Text { part: Part::parse_email_header(UTF8_HEADER)?, bytes };
        let (written, _) = read_text(std::slice::from_ref(&inner), false, false, sent);
        if is_mostly_missing(&written.text, &read_text(&texts, false, is_from_qq, sent).0) {
            texts.insert(0, inner);
        }
    }
    let (mut own, mut omissions) = read_text(&texts, false, is_from_qq, sent);
    // Some clients make a poor plain text from their HTML, in which our email cannot be recognised.
    let is_poor = is_from_qq || own.text.is_empty() || own.text.contains(&sent.session);
    if texts.iter().any(|text| text.part.is_alternative) {
        let from_html = read_text(&texts, true, false, sent);
        if is_poor && !from_html.0.text.is_empty() {
            (own, omissions) = from_html;
        } else if is_mostly_missing(&from_html.0.text, &own) {
            (own, omissions) = from_html;
            omissions.push("The email also has a plain-text version with different text.".to_owned());
        }
    }
    if own.text.len() > TEXT_BYTES_MAX {
        content.overflow = own.text.split_off(own.text.floor_char_boundary(TEXT_BYTES_MAX));
        omissions.push(format!("The text was cut after {} KiB.", TEXT_BYTES_MAX >> 10));
    }
    if own.text.is_empty() && content.files.is_empty() {
        omissions.push(NO_TEXT_OMISSION.to_owned());
    }
    content.trimmed = without_reply_address(&own.trimmed, session);
    if content.trimmed.len() > TRIMMED_BYTES_MAX {
        own.left_out = format!("{}\n{}", own.left_out, std::mem::take(&mut content.trimmed)).trim().to_owned();
    }
    if !own.left_out.is_empty() {
        let excerpt = &own.left_out[..own.left_out.floor_char_boundary(EXCERPT_BYTES_MAX)];
        omissions.push(format!("This text was left out as a signature or quotation:\n{excerpt}"));
    }
    if !omissions.is_empty() {
        content.original = Some(original(&header, id, &texts, &mut omissions));
    }
    content.html = html_of(&texts);
    if content.original.is_some() || content.html.is_some() {
        content.original_text = readable(format!("{header}{subject}"), &texts);
    }
    omissions.append(&mut content.omissions);
    // Apple Mail leaves this character in the place of a file.
    Ok(Content { text: own.text.replace('\u{fffc}', ""), omissions, ..content })
}

impl Content {
    /// The omissions and the trimmed lines as paragraphs, for an email that becomes a note.
    pub(super) fn remarks(&self) -> String {
        let trimmed = (!self.trimmed.is_empty()).then(|| format!("{TRIMMED_HEADING}{}", self.trimmed));
        self.omissions.iter().chain(&trimmed).map(|remark| format!("\n\n{remark}")).collect()
    }

    /// Records that a file was not stored.
    pub fn omit_file(&mut self, name: &str, reason: &str) {
        self.omissions.push(format!("The file \"{}\" was not stored: {reason}.", one_line(name)));
    }
}

/// Removes the credentials that our own emails contain.
fn redact(mut bytes: Vec<u8>, session: SessionId, sent: &SentText) -> Vec<u8> {
    wrapped_credentials::redact_file_links(&mut bytes, &sent.session);
    wrapped_credentials::redact_keys(&mut bytes, &sent.session);
    wrapped_credentials::redact_addresses(&mut bytes, session);
    wrapped_credentials::redact_unwrapped(&mut bytes, &sent.session, UNSUBSCRIBE_KEY_BYTES);
    let prefix = reply_address::encode_base32(session.0);
    wrapped_credentials::redact_unwrapped(&mut bytes, &prefix, reply_address::DIGITS + 1);
    bytes
}

/// Whether the plain text lacks most words of the HTML version, as "This message needs an HTML viewer" does.
fn is_mostly_missing(html: &str, plain: &ReplyText) -> bool {
    let texts = [&plain.text, &plain.left_out, &plain.trimmed];
    let plain: String = texts.iter().flat_map(|text| text.chars()).filter(|c| c.is_alphanumeric()).collect();
    let without_links = html.split_whitespace().filter(|word| !word.contains("://"));
    let words = without_links.flat_map(|word| word.split(|c: char| !c.is_alphanumeric()));
    let (found, missing): (Vec<&str>, Vec<&str>) =
        words.filter(|word| !word.is_empty()).take(COMPARED_WORDS_MAX).partition(|word| plain.contains(word));
    missing.concat().len() > found.concat().len()
}

/// Returns the visitor's text, and the reasons why it may be incomplete.
fn read_text(texts: &[Text<'_>], prefers_html: bool, has_entities: bool, sent: &SentText) -> (ReplyText, Vec<String>) {
    let (mut all, mut room) = (String::new(), READ_BYTES_MAX);
    let (mut is_cut, mut is_doubtful, mut has_image, mut is_unclosed) = (false, false, false, false);
    for Text { part, bytes } in
        texts.iter().filter(|text| !text.part.is_alternative || text.part.is_html() == prefers_html)
    {
        let has = |name, value| part.parameter(name).is_some_and(|found: &str| found.eq_ignore_ascii_case(value));
        let mut read = &bytes[..bytes.len().min(room)];
        room -= read.len();
        if read.len() < bytes.len() {
            is_cut = true;
            // Half a character at the end would look like a wrong charset.
            let error = std::str::from_utf8(read).err().filter(|error| error.error_len().is_none());
            read = &read[..error.map_or(read.len(), |error| error.valid_up_to())];
        }
        let charset::Decoded { text, is_guessed, has_errors, .. } = charset::decode(read, part.parameter("charset"));
        is_doubtful |= is_guessed || has_errors;
        has_image |= part.is_html() && text.contains("data:image/");
        all.push_str(&match () {
            () if part.is_html() => {
                let (shown, hides_end) = read_html(&text);
                is_unclosed |= hides_end;
                shown
            }
            () if has("format", "flowed") => decode_format_flowed(&text, has("delsp", "yes")),
            () if has_entities => ENTITIES.iter().fold(text, |text, (entity, plain)| text.replace(entity, plain)),
            () => text,
        });
        all.push('\n');
    }
    let reasons = [
        (is_cut || all.lines().nth(LINES_MAX).is_some(), "Only the beginning of a very long email was read."),
        (is_doubtful, "The character encoding was missing or wrong, so some characters may be wrong."),
        (has_image, "An image embedded in the HTML was left out."),
        (is_unclosed && !is_cut, "An unclosed tag hides the end of the HTML."),
    ];
    (
        extract_reply_text(&all, sent),
        reasons.iter().filter(|(applies, _)| *applies).map(|(_, why)| (*why).to_owned()).collect(),
    )
}

/// Redacts a decoded text, because a charset such as UTF-16 hides the address in the bytes of a part.
fn without_reply_address(text: &str, session: SessionId) -> String {
    let (mut bytes, prefix) = (text.as_bytes().to_vec(), reply_address::encode_base32(session.0));
    wrapped_credentials::redact_addresses(&mut bytes, session);
    for prefix in [prefix.to_ascii_uppercase(), prefix] {
        wrapped_credentials::redact_unwrapped(&mut bytes, &prefix, reply_address::DIGITS + 1);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The HTML parts, unless they are too long to show.
fn html_of(texts: &[Text<'_>]) -> Option<String> {
    let parts = || texts.iter().filter(|text| text.part.is_html());
    let bytes: usize = parts().map(|text| text.bytes.len()).sum();
    let decoded = parts().map(|text| charset::decode(&text.bytes, text.part.parameter("charset")).text);
    (1..=HTML_BYTES_MAX).contains(&bytes).then(|| decoded.collect())
}

/// The subject and all texts of an email, for message filters. `None`: they cannot be read, or are too long.
pub(super) fn readable_text(raw: &[u8]) -> Option<String> {
    let mut signed = Vec::new();
    let email = Part::parse_email_header(raw).ok()?;
    let subject = email.headers.subject().unwrap_or_default().to_owned();
    let parts = smime::leaves(email, &mut signed).ok()?.into_iter().filter(|part| part.is_text());
    let texts: Vec<Text<'_>> = parts.map(|part| Text { bytes: part.decoded().into_owned(), part }).collect();
    readable(subject, &texts)
}

/// Appends all texts to `all`. HTML is added with and without its tags, because they can hide a text or split it.
fn readable(mut all: String, texts: &[Text<'_>]) -> Option<String> {
    if all.len() + texts.iter().map(|text| text.bytes.len()).sum::<usize>() > FILTERED_BYTES_MAX {
        return None;
    }
    for Text { part, bytes } in texts {
        let text = charset::decode(bytes, part.parameter("charset")).text;
        let shown = if part.is_html() { html_to_text(&text) } else { String::new() };
        all.extend(["\n", text.as_str(), "\n", shown.as_str()]);
    }
    Some(all)
}

/// Writes the email again with all its texts, in their own charsets. Files are stored separately, where photos lose
/// their GPS data.
fn original(header: &str, id: &str, texts: &[Text<'_>], omissions: &mut Vec<String>) -> Vec<u8> {
    let boundary = hex::encode(&Sha256::digest(id)[..16]);
    let end = format!("\r\n--{boundary}--\r\n");
    let mut out =
        format!("{header}MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary={boundary}\r\n").into_bytes();
    let bytes_max = ATTACHMENT_BYTES_MAX - end.len();
    for Text { part, bytes } in texts {
        let kind = part.fields().find(|(name, _)| name.eq_ignore_ascii_case("Content-Type"));
        let kind =
            kind.as_ref().filter(|_| part.media_type().0 == "text").map_or("text/plain", |(_, kind)| kind.trim());
        out.extend(
            format!("\r\n--{boundary}\r\nContent-Type: {kind}\r\nContent-Transfer-Encoding: 8bit\r\n\r\n").bytes(),
        );
        out.extend_from_slice(&bytes[..bytes.len().min(bytes_max)]);
        if out.len() > bytes_max {
            out.truncate(bytes_max);
            omissions.push(format!("The original was cut after {} MiB.", ATTACHMENT_BYTES_MAX >> 20));
            break;
        }
    }
    out.extend(end.bytes());
    out
}
