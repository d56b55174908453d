//! Reads an email's body against the latest events of its session, and writes the texts that accompany it.
//! Invariant: no incoming email waits for the archive.

use super::incoming::Incoming;
use super::inline_images;
use super::mailbox::Mailbox;
use super::outgoing_files::{link_label, split_by_size};
use super::quote::possible_quotes;
use super::reply_body::{Content, NO_TEXT_OMISSION, SUBJECT_OMISSION, content_of};
use super::reply_text::SentText;
use super::thread::without_prefixes;
use crate::inbound::derive_cid;
use crate::{Account, outbound, wire};
use host::{Error, File, Host};
use knowledge::markdown::{Mode, to_plain_with};
use proto::client::limits::{ATTACHMENT_BYTES_MAX, ATTRIBUTE_BYTES_MAX, HISTORY_LIMIT_MAX};
use proto::ids::SessionId;
use proto::log::command::{Command, Event, EventBody, Party, Target};
use proto::model::action::{Act, Whose};
use proto::model::channel::{DEVICE, InboundState};
use proto::peer::{Page, ShardCall, ShardReply};

pub(super) const HOUR_MS: u64 = 3_600_000;
/// The conversation attribute with the subject.
pub(super) const SUBJECT: &str = "subject";

pub(super) fn unverified_text(email: &Incoming, is_from: bool) -> String {
    if is_from {
        return "The email above did not pass DMARC, so its sender may be forged.".to_owned();
    }
    let from = email.from.as_deref().unwrap_or("an invalid address");
    format!("The email above came from {from}. It names this customer's address, which is not verified.")
}

/// The latest events of a session, which may not exist yet. Archived ones are skipped, so that no email waits for the
/// archive.
pub(super) async fn history(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    state: &InboundState,
) -> Result<Vec<Event>, Error> {
    history_page(host, account, session, Page::Latest, state.unarchived).await
}

/// One page of at most `limit` events, oldest first.
pub(super) async fn history_page(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    page: Page,
    limit: u64,
) -> Result<Vec<Event>, Error> {
    let (limit, site) = (limit.min(HISTORY_LIMIT_MAX) as u32, Some(account.site));
    if limit == 0 {
        return Ok(Vec::new());
    }
    match host.call(Target::Session(session), ShardCall::History { session, page, limit, site }).await {
        Ok(ShardReply::History { events, .. }) => Ok(events),
        Err(error) if error.is_temporary() => Err(error),
        _ => Ok(Vec::new()),
    }
}

pub(super) fn count_recent(events: &[Event], now_ms: u64) -> usize {
    let recent = events.iter().filter(|event| event.ts_ms + HOUR_MS > now_ms);
    recent.filter(|event| matches!(event.body, EventBody::Message { from: Party::Visitor, .. })).count()
}

/// The text that the email may quote. It is empty until the site has replied, so a forwarded email is kept in full.
pub(super) fn sent_text(account: &Account, session: SessionId, events: &[Event], sent_from: &str) -> SentText {
    let replies = events.iter().filter(|event| !matches!(event.body, EventBody::Message { from: Party::Visitor, .. }));
    let texts = replies.map(|event| super::outgoing::text_with_choices(outbound::content_of(account, event)));
    let mut paragraphs: Vec<String> = texts.filter(|text| !text.is_empty()).collect();
    let with_images: Vec<String> = paragraphs.iter().flat_map(|text| inline_images::quoted_forms(text)).collect();
    paragraphs.extend(with_images);
    for event in events.iter().filter(|event| event.body.message_author().is_some_and(|from| from != Party::Visitor)) {
        paragraphs.extend(split_by_size(event.body.attachments()).1.iter().map(link_label));
    }
    if !paragraphs.is_empty() {
        let signatures = events.iter().filter_map(|event| match &event.body {
            EventBody::Headers(email) => Some(email.headers.own_signature()),
            _ => None,
        });
        let signatures = signatures.chain([account.get("signature")]).filter(|text| !text.is_empty());
        paragraphs.extend(signatures.map(|text| to_plain_with(text, Mode::Typed)));
        if Mailbox::has_quoting(account) {
            paragraphs.extend(possible_quotes(account, events));
        }
    }
    let address = if paragraphs.is_empty() { String::new() } else { sent_from.to_ascii_lowercase() };
    SentText { address, session: session.to_string(), paragraphs, ..SentText::default() }
}

/// Also returns why the email cannot be read. It then becomes a placeholder, because a sender gets no bounce from a
/// mailbox.
pub(super) fn read_body(email: &Incoming, session: SessionId, sent: SentText) -> (Content, Option<String>) {
    let read = || content_of(&email.raw, &email.id, session, &sent).map_err(|limit| limit.to_string());
    match email.skip_reason.clone().map_or_else(read, Err) {
        Ok(mut content) => {
            // The subject is an attribute of the conversation.
            content.omissions.retain(|omission| !omission.starts_with(SUBJECT_OMISSION));
            if is_subject_only(email, &content) {
                content.omissions.clear();
                content.original = None;
            }
            content.omissions.extend_from_slice(&email.envelope.omissions);
            inline_images::mark(&mut content);
            (content, None)
        }
        Err(why) => {
            let mut content = Content { text: format!("[This email could not be read: {why}]"), ..Content::default() };
            // Releasing deletes the filtered original.
            let parts =
                email.original.chunks(ATTACHMENT_BYTES_MAX).filter(|_| email.is_released && !email.has_reply_address);
            let file = |(number, bytes): (usize, &[u8])| File {
                name: format!("email-{}.eml", number + 1),
                bytes: bytes.to_vec(),
            };
            content.files = parts.enumerate().map(file).collect();
            (content, Some(why))
        }
    }
}

/// Whether the subject, which replaces an empty text, is the whole email. An answer may have lost its quotation.
fn is_subject_only(email: &Incoming, content: &Content) -> bool {
    let has_image = content.html.as_ref().is_some_and(|html| html.to_ascii_lowercase().contains("<img"));
    let is_answer = !email.envelope.headers.references.is_empty();
    content.omissions == [NO_TEXT_OMISSION] && !email.thread.subject.is_empty() && !is_answer && !has_image
}

/// The subject that a thread has had so far. `of_replies` follows our last reply, so it counts only if the events have
/// no subject.
pub(super) fn kept_subject(events: &[Event], of_replies: &str) -> String {
    events.iter().rev().find_map(subject_in).map_or_else(|| without_prefixes(of_replies), str::to_owned)
}

fn subject_in(event: &Event) -> Option<&str> {
    match event.body.act() {
        Some((_, Act::Attribute { whose: Whose::Conversation, name, value })) if name == SUBJECT => value.as_deref(),
        _ => None,
    }
}

pub(super) async fn set_subject(
    host: &impl Host,
    account: &Account,
    (session, events): (SessionId, &[Event]),
    id: &str,
    subject: &str,
) -> Result<(), Error> {
    let subject = wire::one_line(subject, ATTRIBUTE_BYTES_MAX);
    let mut open = events.iter().rev().take_while(|event| !matches!(event.body, EventBody::Closed { .. }));
    if subject.is_empty() || open.find_map(subject_in) == Some(subject.as_str()) {
        return Ok(());
    }
    let act = Act::Attribute { whose: Whose::Conversation, name: SUBJECT.into(), value: Some(subject) };
    let (site, cid) = (Some(account.site), derive_cid(&format!("{id}\nsubject")).into());
    let command = Command::Act { session, site, from: Party::System, device: DEVICE.into(), n: 0, cid, act };
    let result = host.call(Target::Session(session), ShardCall::Propose(command)).await;
    result.err().filter(Error::is_temporary).map_or(Ok(()), Err)
}
