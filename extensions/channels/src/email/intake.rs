//! Stores an incoming email in its sender's session. For a bounce, it marks the original message as failed.
//! Invariant: the mailbox and the sender alone select the session, so no header can reach a web visitor or another
//! sender.

use super::delivery::{Stored, add_note, store};
use super::incoming::{Bounce, Incoming};
use super::reply_body::{Content, content_of};
use super::reply_text::SentText;
use crate::inbound::{self, Outcome, derive_cid, derive_visitor_id};
use crate::{Account, Sender, outbound, wire};
use host::{Error, Host};
use proto::client::limits::{ATTRIBUTE_BYTES_MAX, HISTORY_LIMIT_MAX};
use proto::ids::SessionId;
use proto::log::command::{Command, Event, EventBody, Party, Target};
use proto::model::action::{Act, Whose};
use proto::model::bot::HandoffReason;
use proto::model::channel::{
    ChannelChange, DEVICE, DEVICE_WITHOUT_BOTS, Delivery, DeliveryState, FailureReason, ReplyAddress,
};
use proto::peer::{Page, ShardCall, ShardReply};

/// How many emails per hour bots answer for one sender. Further ones go to agents, which ends a loop with an
/// auto-responder.
const EMAILS_PER_HOUR_MAX: usize = 20;
const HOUR_MS: u64 = 3_600_000;
/// The conversation attribute with the subject.
const SUBJECT: &str = "subject";

/// The result of processing an email.
#[derive(Debug, PartialEq, Eq)]
pub enum Arrival {
    Message(SessionId, Stored),
    /// A bounce, with an `Outcome::Undelivered` for each message in our email.
    Bounce(Vec<Outcome>),
    /// Why the email was dropped.
    Ignored(String),
}

/// Stores an email. `sent_from` is the address in `From` of the account's replies, by which quotations are recognized.
/// # Errors
/// The site refuses the message. After a temporary error, deliver the email again.
pub async fn accept(host: &impl Host, account: &Account, email: Incoming, sent_from: &str) -> Result<Arrival, Error> {
    if let Some(bounce) = &email.bounce {
        return mark_failed(host, account, bounce).await;
    }
    if let Some(header) = email.automatic {
        return Ok(Arrival::Ignored(format!("the header {header} marks this email as automatic")));
    }
    let from = email.from.clone().ok_or_else(|| Error::new(400, "the email has no sender to which we can reply"))?;
    if [account.get("address"), sent_from].iter().any(|own| own.eq_ignore_ascii_case(&from)) {
        return Ok(Arrival::Ignored("the channel's own address sent this email".into()));
    }
    let session = chat::session_of(account.site, derive_visitor_id(account, &from));
    let (takeover, received_ms) = (host.takeover(session), email.received_ms);
    if takeover.has_erased(received_ms) {
        return Ok(Arrival::Ignored("the sender was erased after this email arrived".into()));
    }
    let (events, authserv) = (history(host, account, session).await?, account.get("trusted_authserv"));
    let (is_verified, id, subject) = (email.passes_dmarc(authserv), email.id.clone(), email.thread.subject.clone());
    let earlier_device = find_message_device(&events, &derive_cid(&format!("{id}\n0")));
    // A repeated delivery of an older email must not move the thread back.
    if earlier_device.is_none() {
        let to = ReplyAddress { address: from.clone(), thread: email.thread.stored(), is_verified };
        let facts = vec![("email", from.clone()), ("name", email.name.clone())];
        inbound::open(host, account, &Sender { user: from, to, facts }).await?;
    }
    host.moderate(session, &subject).await?;
    let sent = sent_text(account, session, &events, sent_from);
    let mut content = host.parse(move || read_body(&email, session, sent)).await?;
    let is_over_limit = earlier_device.is_none() && count_recent(&events, host.now_ms()) >= EMAILS_PER_HOUR_MAX;
    let is_for_bots = is_verified && !is_over_limit && !content.text.is_empty() && !takeover.follows(received_ms);
    if content.text.is_empty() {
        content.text.clone_from(&subject);
    }
    // A session recognizes a duplicate only on the same device.
    let device = earlier_device.unwrap_or(if is_for_bots { DEVICE } else { DEVICE_WITHOUT_BOTS });
    if earlier_device.is_none() && !is_for_bots {
        let handoff = Command::Handoff { session, seen: u64::MAX, reason: HandoffReason::LowConfidence };
        host.call(Target::Session(session), ShardCall::Propose(handoff)).await?;
    }
    let stored = Box::pin(store(host, (account.site, session, device), &id, content)).await?;
    set_subject(host, account, (session, &events), &id, &subject).await?;
    if !is_verified && !authserv.is_empty() {
        let text = "The email above did not pass DMARC, so its sender may be forged.".to_owned();
        add_note(host, account.site, session, &format!("{id}\nunverified"), text).await?;
    }
    if is_over_limit {
        let text = format!("This sender wrote more than {EMAILS_PER_HOUR_MAX} emails in an hour, so no bot answers.");
        add_note(host, account.site, session, &format!("limit {}", host.now_ms() / HOUR_MS), text).await?;
    }
    Ok(Arrival::Message(session, stored))
}

/// The latest events of a session, which may not exist yet.
async fn history(host: &impl Host, account: &Account, session: SessionId) -> Result<Vec<Event>, Error> {
    let (page, limit, site) = (Page::Latest, HISTORY_LIMIT_MAX as u32, Some(account.site));
    match host.call(Target::Session(session), ShardCall::History { session, page, limit, site }).await {
        Ok(ShardReply::History { events, .. }) => Ok(events),
        Err(error) if error.is_temporary() => Err(error),
        _ => Ok(Vec::new()),
    }
}

/// The device of the visitor's message with this cid.
fn find_message_device<'a>(events: &'a [Event], wanted: &str) -> Option<&'a str> {
    events.iter().find_map(|event| match &event.body {
        EventBody::Message { from: Party::Visitor, device, cid, .. } if &**cid == wanted => Some(&**device),
        _ => None,
    })
}

fn count_recent(events: &[Event], now_ms: u64) -> usize {
    let recent = events.iter().filter(|event| event.ts_ms + HOUR_MS > now_ms);
    recent.filter(|event| matches!(event.body, EventBody::Message { from: Party::Visitor, .. })).count()
}

/// The text that the email may quote. It is empty until the site has replied, so a forwarded email is kept in full.
fn sent_text(account: &Account, session: SessionId, events: &[Event], sent_from: &str) -> SentText {
    let replies = events.iter().filter(|event| !matches!(event.body, EventBody::Message { from: Party::Visitor, .. }));
    let texts = replies.map(|event| super::outgoing::text_with_choices(outbound::content_of(account, event)));
    let paragraphs: Vec<String> = texts.filter(|text| !text.is_empty()).collect();
    let address = if paragraphs.is_empty() { String::new() } else { sent_from.to_ascii_lowercase() };
    SentText { address, session: session.to_string(), paragraphs, ..SentText::default() }
}

/// An email that cannot be read becomes a placeholder, because a sender gets no bounce from a mailbox.
fn read_body(email: &Incoming, session: SessionId, sent: SentText) -> Content {
    let read = || content_of(&email.raw, &email.id, session, &sent).map_err(|limit| limit.to_string());
    let mut content = email
        .skip_reason
        .clone()
        .map_or_else(read, Err)
        .unwrap_or_else(|why| Content { text: format!("[This email could not be read: {why}]"), ..Content::default() });
    // The subject is an attribute of the conversation.
    content.omissions.retain(|omission| !omission.starts_with(super::reply_body::SUBJECT_OMISSION));
    content
}

async fn set_subject(
    host: &impl Host,
    account: &Account,
    (session, events): (SessionId, &[Event]),
    id: &str,
    subject: &str,
) -> Result<(), Error> {
    let subject = wire::one_line(subject, ATTRIBUTE_BYTES_MAX);
    let mut open = events.iter().rev().take_while(|event| !matches!(event.body, EventBody::Closed { .. }));
    let known = open.find_map(|event| match event.body.act() {
        Some((_, Act::Attribute { whose: Whose::Conversation, name, value })) if name == SUBJECT => value.as_ref(),
        _ => None,
    });
    if subject.is_empty() || known == Some(&subject) {
        return Ok(());
    }
    let act = Act::Attribute { whose: Whose::Conversation, name: SUBJECT.into(), value: Some(subject) };
    let (site, cid) = (Some(account.site), derive_cid(&format!("{id}\nsubject")).into());
    let command = Command::Act { session, site, from: Party::System, device: DEVICE.into(), n: 0, cid, act };
    let result = host.call(Target::Session(session), ShardCall::Propose(command)).await;
    result.err().filter(Error::is_temporary).map_or(Ok(()), Err)
}

/// Only a bounce with the exact Message-ID counts, which a stranger cannot guess.
async fn mark_failed(host: &impl Host, account: &Account, bounce: &Bounce) -> Result<Arrival, Error> {
    let (session, events) = (bounce.session, history(host, account, bounce.session).await?);
    let delivery =
        |event: &Event| if let EventBody::Delivery(one) = &event.body { Some(Delivery::clone(one)) } else { None };
    let deliveries: Vec<Delivery> = events.iter().filter_map(delivery).collect();
    let mut outcomes = Vec::new();
    for (at, sent) in deliveries.iter().enumerate() {
        let is_latest = deliveries[at + 1..].iter().all(|later| later.of != sent.of);
        if sent.state != DeliveryState::Sent || sent.platform_id != bounce.message_id || !is_latest {
            continue;
        }
        let resends = deliveries.iter().filter(|one| one.of == sent.of && one.state == DeliveryState::Queued).count();
        let (seq, attempt, detail) = (sent.of, resends as u32, bounce.detail.clone());
        let failed = ChannelChange::Failed { seq, attempt, reason: FailureReason::Unreachable, detail: detail.clone() };
        inbound::change(host, account, session, failed).await?;
        outcomes.push(Outcome::Undelivered { session, seq, detail });
    }
    Ok(Arrival::Bounce(outcomes))
}

#[cfg(test)]
#[path = "intake_tests.rs"]
mod tests;
