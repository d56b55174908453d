//! Keeps the emails that open no conversation in the site's Filtered list, from which an agent can release them.
//! Invariant: nothing is kept that a message filter would change. Reports and our own emails keep no text, because
//! erasing their customer would miss it.

use super::contact::Contact;
use super::delivery::passes_filters;
use super::headers::subject_line;
use super::incoming::Incoming;
use super::placement::{KnownPins, open_thread, pin_of, put_pin, read_pins, relink, thread_visitor};
use super::reply_body::{Content, content_of, readable_text};
use super::reply_text::SentText;
use crate::admission::unless_final;
use crate::inbound::propose;
use crate::{Account, LeftOut, Reason, wire};
use host::{Error, File, Host, Visitor};
use proto::client::limits::ATTACHMENT_BYTES_MAX;
use proto::ids::AttachmentId;
use proto::log::command::{Command, Party};
use proto::model::directory::Pin;
use proto::model::thread::{EmailHeaders, FilteredEmail, ThreadChange};
use sha2::{Digest, Sha256};

/// Bytes of the text that the list shows.
const PREVIEW_BYTES_MAX: usize = 500;
/// The code of an entry for `Reason::Unreadable`.
pub(super) const UNREADABLE: &str = "unreadable";

/// Lists an email, once however often it is delivered.
/// # Errors
/// A temporary failure: deliver the email again.
pub(super) async fn keep(
    host: &impl Host,
    account: &Account,
    (email, contact): (Incoming, Contact),
    left_out: &LeftOut,
) -> Result<(), Error> {
    let pin = filtered_pin(account, &contact, &email);
    let (visitor, parent) = (thread_visitor(account, pin), left_out.session);
    let (site, session) = (visitor.site, visitor.session);
    let known = host.find_message(session, "").await?.email.and_then(|email| email.thread);
    if known.is_some_and(|thread| thread.filtered.is_some()) || host.takeover(session).has_erased(email.arrived_ms()) {
        return Ok(());
    }
    let read = move || {
        let sent = SentText { session: session.to_string(), ..SentText::default() };
        let content = content_of(&email.raw, &email.id, session, &sent).unwrap_or_default();
        let text = readable_text(&email.raw).filter(|_| email.skip_reason.is_none());
        (content, text, Sha256::digest(&email.original), email)
    };
    let (Content { text: body, .. }, text, hash, email) = host.parse(read).await?;
    let mut headers = EmailHeaders { author: contact.address.clone(), ..email.envelope.headers.clone() };
    let (mut preview, mut keeps_original) = (String::new(), false);
    let has_owner = parent.is_some() || matches!(left_out.code, Reason::NoSender | Reason::Unreadable);
    if has_owner && left_out.code != Reason::FilterFailed {
        headers.subject = subject_line(&masked(host, visitor, &headers.subject).await?);
        let body = &body[..body.floor_char_boundary(proto::client::limits::TEXT_BYTES_MAX)];
        preview = wire::one_line(&masked(host, visitor, body).await?, PREVIEW_BYTES_MAX);
        keeps_original = passes_filters(host, visitor, text.as_deref()).await?;
    } else {
        headers = EmailHeaders { from: headers.from, author: headers.author, ..EmailHeaders::default() };
    }
    let was_pinned = read_pins(host, account, vec![pin]).await?.pop().flatten().is_some();
    put_pin(host, account, Pin { email: pin, message_id: None, thread: session, parent, quota: None }).await?;
    if !open_thread(host, account, (visitor, parent, pin), (contact, &headers.subject)).await? {
        return Ok(());
    }
    if was_pinned {
        relink(host, account, session, parent, true).await?;
    }
    // The hash makes the IDs of the files unguessable, and keeps two different deliveries apart.
    let raw = if keeps_original { &email.original[..] } else { &[] };
    let original = Box::pin(store_original(host, visitor, &hex::encode(hash), raw)).await?;
    let code = if email.is_junk { Reason::Junk } else { left_out.code };
    let code = serde_json::to_value(code).ok().and_then(|code| code.as_str().map(str::to_owned));
    let (code, reason, allows_download) = (code.unwrap_or_default(), left_out.reason.clone(), !email.has_reply_address);
    let filtered = FilteredEmail { code, reason, headers, preview, original, allows_download };
    let change = Box::new(ThreadChange::Filter(Box::new(filtered)));
    match propose(host, session, Command::Thread { session, site, change }).await {
        // The next delivery finds out whether the sender was erased.
        Err(error) if !error.is_temporary() => Err(Error::new(500, error.detail)),
        result => result.map(drop),
    }
}

/// Removes the entry of an email that is now in a conversation, unless that has only its placeholder.
pub(super) async fn remove(
    host: &impl Host,
    account: &Account,
    email: &Incoming,
    contact: &Contact,
    pins: &KnownPins,
) -> Result<(), Error> {
    let pinned = pins.read(host, account, vec![filtered_pin(account, contact, email)]).await?.pop().flatten();
    let Some(session) = pinned else { return Ok(()) };
    let entry = host.find_message(session, "").await?.email.and_then(|state| state.thread?.filtered);
    if entry.is_some_and(|entry| entry.code == UNREADABLE) && !email.is_released {
        return Ok(());
    }
    let discard = Command::Thread { session, site: account.site, change: Box::new(ThreadChange::Discard) };
    unless_final(propose(host, session, discard).await).map(drop)
}

pub(super) fn filtered_pin(account: &Account, contact: &Contact, email: &Incoming) -> u128 {
    pin_of(account, "filtered", &format!("{}\n{}", contact.address, email.id))
}

/// The text after the site's filters. It is empty if they reject it.
async fn masked(host: &impl Host, from: Visitor, text: &str) -> Result<String, Error> {
    if text.is_empty() {
        return Ok(String::new());
    }
    let filtered = unless_final(host.filter(from, text, false).await)?;
    Ok(filtered.map(|new| new.unwrap_or_else(|| text.to_owned())).unwrap_or_default())
}

/// Returns no parts if a quota has no room for all of them.
async fn store_original(host: &impl Host, to: Visitor, key: &str, raw: &[u8]) -> Result<Vec<AttachmentId>, Error> {
    let mut parts = Vec::new();
    for (number, bytes) in raw.chunks(ATTACHMENT_BYTES_MAX).enumerate() {
        let name = if number == 0 { "original.eml".to_owned() } else { format!("original.eml.{}", number + 1) };
        let (key, file) = (format!("{key} {number}"), File { name, bytes: bytes.to_vec() });
        let Some(id) = unless_final(host.store_file(to.site, to.session, Party::Visitor, &key, file).await)? else {
            return Ok(Vec::new());
        };
        parts.push(id);
    }
    Ok(parts)
}
