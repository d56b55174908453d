//! Tells a repeated delivery from a different email with the same Message-ID, which scanners and forms reuse.
//! Invariant: the first content keeps the plain Message-ID as its ID, and any other gets its hash appended. The choice
//! is pinned, so it outlasts a recall or an erasure.

use super::delivery::{ORIGINAL_NAME, message_cid};
use super::mime::Part;
use super::placement::{put_site_pin, read_site_pins};
use super::reply_body::{Content, content_of};
use super::reply_text::SentText;
use crate::admission::unless_final;
use bytes::Bytes;
use host::{Error, Host, Visitor};
use mail_parser::MimeHeaders;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Target};
use proto::model::attachment::Attachment;
use proto::model::directory::Pin;
use proto::model::thread::THREADS_SINCE;
use proto::peer::{Page, ShardCall, ShardReply};
use sha2::{Digest, Sha256};

/// How far a sender's clock may be ahead, in milliseconds.
const CLOCK_ERROR_MS: u64 = 86_400_000;

/// One delivery of an email.
pub(super) struct Candidate {
    /// The sender's session.
    pub sender: Visitor,
    /// The hash of the Message-ID, its sender and its recipient.
    pub key: u128,
    pub id: String,
    /// At least the start of the header.
    pub raw: Bytes,
    /// The whole email. Empty if it was too large.
    pub original: Bytes,
}

/// Returns the ID under which the email is stored. `sent` gives the text that it may quote from these events.
/// # Errors
/// A temporary failure: deliver the email again.
pub(super) async fn identify(
    host: &impl Host,
    email: Candidate,
    sent: impl FnOnce(&[Event]) -> SentText + Send,
) -> Result<String, Error> {
    if host.version() < THREADS_SINCE {
        return Ok(email.id);
    }
    let (raw, original) = (email.raw.clone(), email.original.clone());
    let Some((hash, date_ms)) = host.parse(move || fingerprint(&raw, &original)).await? else { return Ok(email.id) };
    // Pins outlast an erasure. Without the Message-ID, which does not, the hash cannot confirm a guess at the content.
    let hash = short_hash(format!("{}\n{hash:x}", email.id).as_bytes());
    // These pins hold the hash in place of a thread. The second marks content that differs from an unpinned email.
    let (site, keys, value) = (email.sender.site, [email.key, email.key ^ hash], SessionId(hash));
    let mut pins = read_site_pins(host, site, keys.to_vec()).await?;
    if pins.iter().all(Option::is_none) {
        let is_other = Box::pin(differs_from_unpinned(host, &email, date_ms, sent)).await?;
        let pin =
            Pin { email: keys[usize::from(is_other)], message_id: None, thread: value, parent: None, quota: None };
        put_site_pin(host, site, pin).await?;
        // Another node may have been first.
        pins = read_site_pins(host, site, keys.to_vec()).await?;
    }
    Ok(if pins.first() == Some(&Some(value)) { email.id } else { format!("{}\ncontent {hash:x}", email.id) })
}

/// The hash of the subject, texts and files, and the `Date` in milliseconds since 1970. `None`: there is no Message-ID.
/// The hash is stored, so it must never change. It ignores what servers change: other headers, encodings and line ends.
fn fingerprint(raw: &[u8], original: &[u8]) -> Option<(u128, u64)> {
    let header = Part::parse_email_header(raw).ok()?.headers;
    header.message_id()?;
    let date_s = header.date().and_then(|date| u64::try_from(date.to_timestamp()).ok()).unwrap_or(0);
    let mut hash = Sha256::new();
    hash.update(hash_words(header.subject().unwrap_or_default().as_bytes()));
    if original.is_empty() {
        hash.update(date_s.to_be_bytes());
    } else if let Ok(parts) = Part::parse_email_header(original).and_then(Part::leaves) {
        for part in parts {
            let (bytes, has_lines) = (part.decoded(), matches!(part.media_type().0, "text" | "message" | "multipart"));
            hash.update(hash_words(part.headers.attachment_name().unwrap_or_default().as_bytes()));
            hash.update(if has_lines { hash_words(&bytes) } else { short_hash(&bytes).to_be_bytes() });
        }
    } else {
        let lines = original.split_inclusive(|byte| *byte == b'\n');
        let header_bytes: usize = lines.take_while(|line| !matches!(*line, b"\n" | b"\r\n")).map(<[u8]>::len).sum();
        hash.update(hash_words(&original[header_bytes..]));
    }
    Some((short_hash(&hash.finalize()), date_s.saturating_mul(1_000)))
}

fn hash_words(text: &[u8]) -> [u8; 16] {
    let mut words = Vec::with_capacity(text.len() + 1);
    for word in text.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()) {
        words.extend_from_slice(word);
        words.push(b' ');
    }
    short_hash(&words).to_be_bytes()
}

pub(super) fn short_hash(bytes: &[u8]) -> u128 {
    Sha256::digest(bytes).iter().take(16).fold(0, |hash, byte| (hash << 8) | u128::from(*byte))
}

/// Whether the ID belongs to a different email from before version 5, which has no pin. If that email was recalled or
/// erased, only the date can tell.
async fn differs_from_unpinned(
    host: &impl Host,
    email: &Candidate,
    date_ms: u64,
    sent: impl FnOnce(&[Event]) -> SentText + Send,
) -> Result<bool, Error> {
    let (sender, session) = (email.sender, email.sender.session);
    let Some((_, seq)) = host.find_message(session, &message_cid(&email.id, 0)).await?.earlier else {
        return Ok(false);
    };
    // After an erasure, this is a later event.
    let Some(event) = events(host, sender, Page::After(seq.saturating_sub(1)), 1).await?.pop() else {
        return Ok(false);
    };
    if date_ms > event.ts_ms.saturating_add(CLOCK_ERROR_MS) {
        return Ok(true);
    }
    let EventBody::Message { text, attachments, .. } = &event.body else { return Ok(false) };
    if event.seq != seq || text.is_empty() && attachments.is_empty() || email.original.is_empty() {
        return Ok(false);
    }
    let sent = sent(&events(host, sender, Page::Before(seq), HISTORY_LIMIT_MAX as u32).await?);
    let (raw, id) = (email.original.clone(), email.id.clone());
    let Ok(content) = host.parse(move || content_of(&raw, &id, session, &sent)).await? else { return Ok(false) };
    if !has_same_files(&content, attachments) {
        return Ok(true);
    }
    if content.text.is_empty() || has_same_letters(&content.text, text) {
        return Ok(false);
    }
    let masked = unless_final(host.filter(sender, &content.text, false).await)?.flatten();
    Ok(masked.is_none_or(|masked| !has_same_letters(&masked, text)))
}

/// Releases differ in how they lay out a text.
fn has_same_letters(one: &str, other: &str) -> bool {
    one.chars().filter(|c| c.is_alphanumeric()).eq(other.chars().filter(|c| c.is_alphanumeric()))
}

/// Images are encoded again when they are stored, so their size proves nothing.
fn has_same_files(content: &Content, stored: &[Attachment]) -> bool {
    let stored: Vec<&Attachment> = stored.iter().filter(|file| file.name != ORIGINAL_NAME).collect();
    let has_size = |bytes: u64| content.files.iter().any(|file| file.bytes.len() as u64 == bytes);
    stored.is_empty() == content.files.is_empty() && stored.iter().all(|file| file.is_image() || has_size(file.bytes))
}

async fn events(host: &impl Host, sender: Visitor, page: Page, limit: u32) -> Result<Vec<Event>, Error> {
    let (session, site) = (sender.session, Some(sender.site));
    match unless_final(host.call(Target::Session(session), ShardCall::History { session, page, limit, site }).await)? {
        Some(ShardReply::History { events, .. }) => Ok(events),
        _ => Ok(Vec::new()),
    }
}
