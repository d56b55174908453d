//! Stores an incoming email in its sender's session. For a bounce, it marks the original message as failed.
//! Invariant: the mailbox and the contact alone select the session, and replies go only to that contact. So no header
//! can reach a web visitor, or redirect another customer's replies.

use super::contact::{Contact, forwarded_sender};
use super::delivery::{Stored, add_note, admit_email, message_cid, store};
use super::headers::one_line;
use super::incoming::{Bounce, Incoming};
use super::reply_body::{Content, content_of};
use super::reply_text::SentText;
use super::thread::Thread;
use crate::admission::{leave_out, visitor_of};
use crate::inbound::{self, Outcome, derive_cid};
use crate::{Account, LeftOut, Reason, Sender, outbound, wire};
use host::{Error, Host};
use proto::client::limits::{ATTRIBUTE_BYTES_MAX, HISTORY_LIMIT_MAX};
use proto::ids::SessionId;
use proto::log::command::{Command, Event, EventBody, Party, Target};
use proto::model::action::{Act, Whose};
use proto::model::bot::HandoffReason;
use proto::model::channel::{
    ChannelChange, DEVICE, DEVICE_WITHOUT_BOTS, Delivery, DeliveryState, FailureReason, InboundState, ReplyAddress,
};
use proto::peer::{Page, ShardCall, ShardReply};

/// How many emails per hour bots answer for one sender. Further ones go to agents, which ends a loop with an
/// auto-responder.
const EMAILS_PER_HOUR_MAX: usize = 20;
const HOUR_MS: u64 = 3_600_000;
/// The conversation attribute with the subject.
const SUBJECT: &str = "subject";
const OWN_ADDRESS_TEXT: &str = "the channel's own address or a group sent this email, and it names no other sender";

/// The result of processing an email.
#[derive(Debug, PartialEq, Eq)]
pub enum Arrival {
    Message(SessionId, Stored),
    /// A bounce, with an `Outcome::Undelivered` for each message in our email.
    Bounce(Vec<Outcome>),
    /// An automatic reply, bulk mail, a report, or one of our own emails.
    Ignored(LeftOut),
    /// The site refuses the email, with this HTTP status.
    Refused(LeftOut, u16),
}

/// Stores an email. `sent_from` is the address in `From` of the account's replies, by which quotations are recognized.
/// # Errors
/// A temporary failure: deliver the email again.
pub async fn accept(host: &impl Host, account: &Account, email: Incoming, sent_from: &str) -> Result<Arrival, Error> {
    let cid = message_cid(&email.id, 0);
    if let Some(bounce) = &email.bounce {
        return mark_failed(host, account, bounce, &cid).await;
    }
    let forwarder = || email.forwarder.clone().map(|address| Contact { address, name: String::new() });
    let Some(contact) = email.contact([account.get("address"), sent_from]).or_else(forwarder) else {
        return Ok(match (email.automatic, &email.from) {
            (Some(header), _) => Arrival::Ignored(automatic(&cid, header)),
            (None, Some(_)) => Arrival::Ignored(LeftOut::new(&cid, Reason::OwnAddress, OWN_ADDRESS_TEXT)),
            (None, None) => {
                let reason = "the email has no sender to which we can reply";
                Arrival::Refused(LeftOut::new(&cid, Reason::NoSender, reason), 400)
            }
        });
    };
    let sender = sender_of(contact);
    let session = visitor_of(account, &sender.user).session;
    if host.takeover(session).has_erased(email.received_ms) {
        let reason = "the sender was erased after this email arrived";
        return Ok(Arrival::Ignored(LeftOut::new(&cid, Reason::Erased, reason)));
    }
    let state = host.find_message(session, &cid).await?;
    match Box::pin(admit_and_store(host, (account, &sender), &state, email, sent_from)).await {
        Err(error) if !error.is_temporary() => {
            let left_out = leave_out(host, (account, &sender), &state, LeftOut::refused(&cid, &error), None).await?;
            Ok(Arrival::Refused(left_out, error.status))
        }
        result => result,
    }
}

fn sender_of(Contact { address: user, name }: Contact) -> Sender {
    let to = ReplyAddress { address: user.clone(), thread: String::new(), is_verified: false };
    Sender { facts: vec![("email", user.clone()), ("name", name)], user, to }
}

/// Keeps a forward in the session of the customer whom it quotes, so that it is erased with them.
async fn leave_out_forward(
    host: &impl Host,
    (account, customer): (&Account, &Sender),
    received_ms: u64,
    left_out: LeftOut,
    text: &str,
) -> Result<LeftOut, Error> {
    let session = visitor_of(account, &customer.user).session;
    let state = host.find_message(session, &left_out.cid).await?;
    if state.is_erased || host.takeover(session).has_erased(received_ms) {
        return Ok(LeftOut::new(&left_out.cid, Reason::Erased, "the forwarded email's sender was erased"));
    }
    leave_out(host, (account, customer), &state, left_out, Some(text)).await
}

async fn admit_and_store(
    host: &impl Host,
    (account, sender): (&Account, &Sender),
    state: &InboundState,
    email: Incoming,
    sent_from: &str,
) -> Result<Arrival, Error> {
    let visitor = visitor_of(account, &sender.user);
    let (session, events) = (visitor.session, history(host, account, visitor.session, state).await?);
    let sent = sent_text(account, session, &events, sent_from);
    let (mut content, email) = host.parse(move || (read_body(&email, session, sent), email)).await?;
    let (id, cid, has_text) = (email.id.as_str(), message_cid(&email.id, 0), !content.text.is_empty());
    if !has_text {
        content.text.clone_from(&email.thread.subject);
    }
    if !admit_email(host, visitor, state, &email.thread.subject, &mut content).await? {
        return Ok(match &state.earlier {
            Some((_, seq)) => Arrival::Message(session, Stored { seq: *seq, dup: true }),
            None => {
                Arrival::Ignored(LeftOut::new(&cid, Reason::Erased, "the sender was erased after an earlier delivery"))
            }
        });
    }
    let has_contact = email.contact([account.get("address"), sent_from]).is_some();
    let own = || (!has_contact).then(|| LeftOut::new(&cid, Reason::OwnAddress, OWN_ADDRESS_TEXT));
    if let Some(left_out) = email.automatic.map(|header| automatic(&cid, header)).or_else(own) {
        let text = summary(&email, &content);
        let quoted = forwarded_sender(&text, [account.get("address"), sent_from]).filter(|_| !has_contact);
        let left_out = match quoted.map(sender_of) {
            Some(customer) => {
                Box::pin(leave_out_forward(host, (account, &customer), email.received_ms, left_out, &text)).await?
            }
            None => leave_out(host, (account, sender), state, left_out, Some(text.as_str())).await?,
        };
        return Ok(Arrival::Ignored(left_out));
    }
    let mut subject = email.thread.subject.clone();
    if !subject.is_empty() {
        subject = host.filter(visitor, &email.thread.subject, false).await?.map_or(subject, |new| one_line(&new));
    }
    let (authserv, is_from) = (account.get("trusted_authserv"), email.from.as_ref() == Some(&sender.user));
    let is_verified = is_from && email.passes_dmarc(authserv);
    // During an upgrade, an older leader does not report earlier deliveries.
    let earlier = state.earlier.as_ref().map(|(device, _)| device.as_str()).or(find_message_device(&events, &cid));
    let is_over_limit = earlier.is_none() && count_recent(&events, host.now_ms()) >= EMAILS_PER_HOUR_MAX;
    let may_be_answered = host.takeover(session).follows(email.received_ms);
    let is_for_bots = is_verified && !email.is_relayed && !is_over_limit && has_text && !may_be_answered;
    // A repeated delivery of an older email must not move the thread back.
    if earlier.is_none() {
        let thread = Thread { subject: subject.clone(), references: email.thread.references.clone() }.stored();
        let to = ReplyAddress { address: sender.user.clone(), thread, is_verified };
        inbound::open(host, account, &Sender { to, ..sender.clone() }).await?;
        if !is_for_bots {
            let handoff = Command::Handoff { session, seen: u64::MAX, reason: HandoffReason::LowConfidence };
            inbound::propose(host, session, handoff).await?;
        }
    }
    // A session recognizes a duplicate only on the same device.
    let device = earlier.unwrap_or(if is_for_bots { DEVICE } else { DEVICE_WITHOUT_BOTS });
    let stored = Box::pin(store(host, (account.site, session, device), id, content)).await?;
    set_subject(host, account, (session, &events), id, &subject).await?;
    if !is_from || !is_verified && !authserv.is_empty() {
        add_note(host, account.site, session, &format!("{id}\nunverified"), unverified_text(&email, is_from)).await?;
    }
    if is_over_limit {
        let text = format!("This sender wrote more than {EMAILS_PER_HOUR_MAX} emails in an hour, so no bot answers.");
        add_note(host, account.site, session, &format!("limit {}", host.now_ms() / HOUR_MS), text).await?;
    }
    Ok(Arrival::Message(session, stored))
}

fn automatic(cid: &str, header: &str) -> LeftOut {
    LeftOut::new(cid, Reason::Automatic, format!("the header {header} marks this email as automatic"))
}

/// What agents see of an email that was left out.
fn summary(email: &Incoming, content: &Content) -> String {
    let files: String =
        content.files.iter().map(|file| format!("File, not kept: {}\n", one_line(&file.name))).collect();
    let omissions: String = content.omissions.iter().map(|omission| format!("\n\n{omission}")).collect();
    format!("Subject: {}\n{files}\n{}{omissions}", email.thread.subject, content.text)
}

fn unverified_text(email: &Incoming, is_from: bool) -> String {
    if is_from {
        return "The email above did not pass DMARC, so its sender may be forged.".to_owned();
    }
    let from = email.from.as_deref().unwrap_or("an invalid address");
    format!("The email above came from {from}. It names this customer's address, which is not verified.")
}

/// The latest events of a session, which may not exist yet. Archived ones are skipped, so that no email waits for the
/// archive.
async fn history(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    state: &InboundState,
) -> Result<Vec<Event>, Error> {
    let (page, limit, site) = (Page::Latest, state.unarchived.min(HISTORY_LIMIT_MAX) as u32, Some(account.site));
    if limit == 0 {
        return Ok(Vec::new());
    }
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
async fn mark_failed(host: &impl Host, account: &Account, bounce: &Bounce, cid: &str) -> Result<Arrival, Error> {
    let (session, state) = (bounce.session, host.find_message(bounce.session, "").await?);
    let events = history(host, account, session, &state).await?;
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
        match inbound::change(host, account, session, failed).await {
            Ok(_) => outcomes.push(Outcome::Undelivered { session, seq, detail }),
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => {}
        }
    }
    if outcomes.is_empty() {
        let reason = "this email is a bounce that matches no sent message";
        return Ok(Arrival::Ignored(LeftOut::new(cid, Reason::Bounce, reason)));
    }
    Ok(Arrival::Bounce(outcomes))
}

#[cfg(test)]
#[path = "admission_tests.rs"]
mod admission_tests;
#[cfg(test)]
#[path = "intake_tests.rs"]
mod tests;
