//! Tells a repeated delivery from a different email with the same Message-ID, which scanners and forms reuse.
//! Invariant: the first content keeps the plain Message-ID as its ID, and any other gets its hash appended. The
//! choice is pinned, so it outlasts a recall or an erasure.

use super::comparison::{Verdict, compare, find_imported};
use super::delivery::message_cid;
use super::mime::Part;
use super::placement::{KnownPins, put_site_pin, read_site_pins};
use super::reply_text::SentText;
use bytes::Bytes;
use host::{Error, Host, Visitor};
use mail_parser::MimeHeaders;
use proto::ids::SessionId;
use proto::log::command::Event;
use proto::model::channel::InboundState;
use proto::model::directory::Pin;
use sha2::{Digest, Sha256};

/// Why an email with `Verdict::Removed` is left out.
pub(super) const REMOVED_TEXT: &str = "it has the Message-ID of an email that was recalled or erased";
/// Why an email with `Verdict::Unsure` is left out.
pub(super) const UNSURE_TEXT: &str = "it has the Message-ID of an earlier email, and may be its duplicate";

/// One delivery of an email.
pub(super) struct Candidate {
    /// The sender's session.
    pub sender: Visitor,
    /// The hash of the Message-ID, its sender and its recipient.
    pub key: u128,
    /// The pins under which a thread may have an email with this Message-ID. The first that exists counts. A restore
    /// may rebuild it without `key`.
    pub thread_pins: Vec<u128>,
    /// The pins that the caller needs next. They are read together with the last pins that [`identify`] needs.
    pub later_pins: Vec<u128>,
    pub id: String,
    /// Without `Re:`. Empty for a reply address, whose subjects are not stored.
    pub subject: String,
    /// At least the start of the header.
    pub raw: Bytes,
    /// The whole email. Empty if it was too large.
    pub original: Bytes,
    /// When the mailbox received it, in milliseconds since 1970. 0: unknown.
    pub received_ms: u64,
    /// Whether an agent has released it from the Filtered list.
    pub is_released: bool,
}

pub(super) struct Identity {
    /// The ID under which the email is stored.
    pub id: String,
    /// How it relates to the first email with its Message-ID.
    pub verdict: Verdict,
    pub known: Known,
}

/// What [`identify`] has read about an email whose content it has pinned. Otherwise it is empty.
#[derive(Default)]
pub(super) struct Known {
    pub pins: KnownPins,
    /// What the sender's session knows about the email, under the ID with which it is stored.
    pub sender: Option<Box<InboundState>>,
}

/// `sent` gives the text that the email may quote from these events of a session.
/// # Errors
/// A temporary failure: deliver the email again.
pub(super) async fn identify(
    host: &impl Host,
    email: &Candidate,
    sent: impl FnOnce(SessionId, &[Event]) -> SentText + Send,
) -> Result<Identity, Error> {
    let site = email.sender.site;
    let plain = |verdict: Verdict| Identity { id: email.id.clone(), verdict, known: Known::default() };
    let seq_in = |state: &InboundState| state.earlier.as_ref().map(|(_, seq)| *seq);
    let (raw, original) = (email.raw.clone(), email.original.clone());
    let Some((hash, date_ms)) = host.parse(move || fingerprint(&raw, &original)).await? else {
        return Ok(plain(Verdict::Same));
    };
    // Pins outlast an erasure. Without the Message-ID, which does not, the hash cannot confirm a guess at the content.
    let hash = short_hash(format!("{}\n{hash:x}", email.id).as_bytes());
    let other_id = format!("{}\ncontent {hash:x}", email.id);
    let identity = |verdict: Verdict| match verdict {
        Verdict::Same | Verdict::Removed | Verdict::Imported(..) => plain(verdict),
        Verdict::Different | Verdict::Unsure => Identity { id: other_id.clone(), verdict, known: Known::default() },
    };
    // These pins hold the hash in place of a thread. The second marks content that differs from an unpinned email.
    let (keys, value) = ([email.key, email.key ^ hash], SessionId(hash));
    let pinned = |pins: &[Option<SessionId>]| match pins {
        [Some(first), ..] if *first == value => Some(Verdict::Same),
        [Some(_), ..] | [_, Some(_), ..] => Some(Verdict::Different),
        _ => None,
    };
    let hashes: Vec<u128> = keys.into_iter().chain(email.thread_pins.iter().copied()).collect();
    let pins = read_site_pins(host, site, hashes).await?;
    if let Some(verdict) = pinned(&pins) {
        return Ok(identity(verdict));
    }
    let session = pins.iter().skip(keys.len()).find_map(|pin| *pin).unwrap_or(email.sender.session);
    let mut state = host.find_message(session, &message_cid(&email.id, 0)).await?;
    let (imported, subject) = if seq_in(&state).is_none() && session != email.sender.session {
        Box::pin(find_imported(host, Visitor { session, ..email.sender }, &state, &email.id)).await?.unzip()
    } else {
        (None, None)
    };
    let subject = subject.flatten();
    state.is_erased |= imported.is_some() && state.is_thread_erased;
    // An import also pins the emails whose lines it rejects. After an expiry, they look like the ones that it stored.
    let may_be_unstored = imported.is_some() && subject.is_none() && !state.is_thread_erased;
    let verdict = match seq_in(&state).or(imported) {
        None => Verdict::Same,
        Some(_) if has_message(host, email.sender.session, &other_id).await? => Verdict::Different,
        Some(seq) => {
            match Box::pin(compare(host, (email, date_ms), (session, &state, seq), subject.as_deref(), sent)).await? {
                Verdict::Same if imported.is_some() => Verdict::Imported(session, seq),
                Verdict::Unsure | Verdict::Removed if email.is_released => Verdict::Different,
                Verdict::Removed if may_be_unstored => Verdict::Unsure,
                verdict => verdict,
            }
        }
    };
    // Neither a doubt nor a match with an import is pinned, or the next delivery would be stored.
    if verdict == Verdict::Unsure || imported.is_some() && verdict != Verdict::Different {
        return Ok(identity(verdict));
    }
    let (key, expected) = if verdict == Verdict::Different { (keys[1], verdict) } else { (keys[0], Verdict::Same) };
    put_site_pin(host, site, Pin { email: key, message_id: None, thread: value, parent: None, quota: None }).await?;
    // Another node may have been first.
    let hashes: Vec<u128> = keys.into_iter().chain(email.later_pins.iter().copied()).collect();
    let pins = read_site_pins(host, site, hashes.clone()).await?;
    let verdict = pinned(&pins).filter(|winner| *winner != expected).unwrap_or(verdict);
    let is_new = verdict == Verdict::Same && session == email.sender.session && state.earlier.is_none();
    let known = Known { pins: KnownPins::new(hashes, pins), sender: is_new.then(|| Box::new(state)) };
    Ok(Identity { known, ..identity(verdict) })
}

async fn has_message(host: &impl Host, session: SessionId, id: &str) -> Result<bool, Error> {
    let state = host.find_message(session, &message_cid(id, 0)).await?;
    Ok(state.earlier.is_some() || state.is_erased)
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
