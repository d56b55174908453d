//! Adds an email from the mailbox's Sent folder to the thread that it answers.
//! Invariant: it starts no thread, and the emails that Everdesk sent itself are never stored again.

use super::context::{history, read_body, sent_text};
use super::delivery::{Stored, drop_unfiltered, mask, message_cid, store};
use super::erased_recipients::remove_erased_from_repeat;
use super::headers::address;
use super::incoming::Incoming;
use super::mime::Part;
use super::outgoing::ID_HEADER;
use super::placement::{
    MERGE_DEPTH_MAX, Place, mailbox_of, message_pin, put_pin, read_cited_pins, sent_pin, session_in,
};
use super::reply_address::is_same_mailbox;
use super::reply_text::SentText;
use crate::Account;
use host::{Error, Host, Visitor};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::DEVICE;
use proto::model::directory::Pin;
use proto::model::experiment::Opening;
use proto::model::thread::{EmailHeaders, EmailSend, Verification};

/// Stores an email that staff sent from a mail program. `None`: it is no such email, or belongs to no thread.
/// If `may_answer` is false, it ends nobody's wait.
/// # Errors
/// After a temporary error, try again. Otherwise the site refuses the email.
pub async fn accept_sent(
    host: &impl Host,
    account: &Account,
    mut email: Incoming,
    may_answer: bool,
) -> Result<Option<Stored>, Error> {
    Box::pin(remove_erased_from_repeat(host, account, &mut email)).await?;
    let mut recipients = staff_recipients(account, &email);
    if recipients.is_empty() {
        return Ok(None);
    }
    // The suffix keeps it apart from a copy in the inbox.
    let id = format!("{}\nsent", email.id);
    let cid = message_cid(&id, 0);
    let pins = [sent_pin(account, &email.id), message_pin(account, &email.id)];
    let search = ThreadSearch { account, cid: &cid, recipients: &recipients };
    let Some(place) = Box::pin(search.locate(host, &email, pins)).await? else { return Ok(None) };
    if let Some((_, seq)) = &place.state.earlier {
        return Ok(Some(Stored { seq: *seq, dup: true }));
    }
    let session = place.visitor.session;
    let events = history(host, account, session, &place.state).await?;
    let quoted = quoted_text(account, session, &events, &recipients[0]);
    recipients.retain(|address| may_answer && !has_newer_email(&events, address, &email));
    let (mut content, email) = host.parse(move || (read_body(&email, session, quoted).0, email)).await?;
    if content.text.is_empty() {
        content.text.clone_from(&email.thread.subject);
    }
    // It may quote what a filter has masked in the customer's email.
    Box::pin(drop_unfiltered(host, place.visitor, &mut content)).await?;
    Box::pin(mask(host, place.visitor, &mut content)).await?;
    let pin = Pin { email: pins[0], message_id: Some(pins[1]), thread: session, parent: None, quota: None };
    put_pin(host, account, pin).await?;
    let whole = Box::new(EmailSend {
        from: Party::System,
        device: DEVICE.to_owned(),
        parts: Vec::new(),
        headers: EmailHeaders { author: email.from.clone().unwrap_or_default(), ..email.envelope.headers.clone() },
        reply_to: None,
        html: None,
        recipients,
        pins: pins.to_vec(),
        customer_attributes: Vec::new(),
        is_released: false,
        opening: Opening::default(),
    });
    Box::pin(store(host, (account.site, session, DEVICE), &id, content, Some(whole))).await.map(Some)
}

/// The Message-ID that Everdesk gave this email, even if a server has replaced it. `None`: someone else wrote it.
pub fn own_id(raw: &[u8]) -> Option<String> {
    let email = Part::parse_email_header(raw).ok()?;
    let marked = email.fields().find(|(name, _)| name.eq_ignore_ascii_case(ID_HEADER));
    if let Some((_, id)) = marked {
        return Some(id.trim().to_owned());
    }
    // Our emails end their references with their own ID. In an answer to one, that ID is also in `In-Reply-To`.
    let last = email.headers.references().as_text_list().and_then(|ids| ids.last()).map(|id| id.to_string());
    let last = last.filter(|id| email.headers.in_reply_to().as_text() != Some(id.as_str()));
    let mut ids = email.headers.message_id().map(str::to_owned).into_iter().chain(last);
    ids.find(|id| session_in(id).is_some())
}

/// The people outside the site in To and Cc. Empty unless a person sent the email from a mail program.
pub(super) fn staff_recipients(account: &Account, email: &Incoming) -> Vec<String> {
    let Some(author) = email.from.as_deref() else { return Vec::new() };
    // Gmail also files incoming emails under Sent if they name the mailbox as their sender.
    let is_received = Part::parse_email_header(&email.raw)
        .is_ok_and(|part| part.fields().any(|(name, _)| name.eq_ignore_ascii_case("Delivered-To")));
    let is_forged = is_received || email.verify(author, account.get("trusted_authserv")) == Verification::Failed;
    if is_forged || email.is_relayed || email.automatic.is_some() || own_id(&email.raw).is_some() {
        return Vec::new();
    }
    let is_own = |one: &str| {
        is_same_mailbox(account.get("address"), one) || email.mailboxes.iter().any(|own| is_same_mailbox(own, one))
    };
    let all = email.envelope.headers.to.iter().chain(&email.envelope.headers.cc);
    all.map(|one| one.address.clone()).filter(|one| !is_own(one.as_str()) && address(one).is_some()).collect()
}

struct ThreadSearch<'a> {
    account: &'a Account,
    cid: &'a str,
    recipients: &'a [String],
}

impl ThreadSearch<'_> {
    /// `pins` are those of the email and of its Message-ID.
    async fn locate(&self, host: &impl Host, email: &Incoming, pins: [u128; 2]) -> Result<Option<Place>, Error> {
        let references: Vec<&String> = email.envelope.headers.references.iter().rev().collect();
        let (own, pinned) = read_cited_pins(host, self.account, &pins, &references).await?;
        if let Some(session) = own.first().copied().flatten() {
            return self.place(host, session).await;
        }
        // An import has stored it, or it came through the inbox.
        if own.iter().any(Option::is_some) {
            return Ok(None);
        }
        for (id, pin) in references.into_iter().zip(pinned) {
            let Some(session) = pin.or_else(|| session_in(id)) else { continue };
            let Some(mut place) = self.place(host, session).await? else { continue };
            for _ in 0..MERGE_DEPTH_MAX {
                let Some(target) = place.state.email.as_ref().and_then(|email| email.merge_target) else { break };
                let Some(next) = self.place(host, target).await? else { break };
                place = next;
            }
            return Ok(Some(place));
        }
        Ok(None)
    }

    /// Returns the session if it is a thread at this mailbox, or the session of a recipient.
    async fn place(&self, host: &impl Host, session: SessionId) -> Result<Option<Place>, Error> {
        let site = self.account.site;
        let state = host.find_message(session, self.cid).await?;
        let Some(known) = state.email.as_ref().filter(|known| known.site == site) else { return Ok(None) };
        let is_wanted = match &known.thread {
            Some(thread) => thread.filtered.is_none() && thread.mailbox == mailbox_of(self.account),
            None => known.account == self.account.name && self.recipients.contains(&known.contact),
        };
        let visitor = Visitor { site, session, id: known.visitor, is_on_platform: true };
        let is_thread = known.thread.is_some();
        Ok(is_wanted.then_some(Place { visitor, state, is_thread, is_pinned: false }))
    }
}

/// Everything in the thread that an answer to `recipient` may quote.
fn quoted_text(account: &Account, session: SessionId, events: &[Event], recipient: &str) -> SentText {
    let mut quoted = sent_text(account, session, events, recipient);
    quoted.address = recipient.to_owned();
    quoted.paragraphs.extend(events.iter().filter_map(|event| match &event.body {
        EventBody::Message { from: Party::Visitor, text, .. } if !text.is_empty() => Some(text.to_string()),
        _ => None,
    }));
    quoted
}

/// Whether this person has written an email that the author of `answer` may not have seen. They then still wait.
pub(super) fn has_newer_email(events: &[Event], address: &str, answer: &Incoming) -> bool {
    let times = [answer.received_ms, answer.header_ms];
    let written_ms = times.into_iter().filter(|ms| *ms > 0).min().unwrap_or(0);
    let cited = &answer.envelope.headers.references;
    let newest = events.iter().rev().find_map(|event| match &event.body {
        EventBody::Headers(email) if email.from == Party::Visitor && email.headers.author == address => {
            Some(event.ts_ms > written_ms && !cited.contains(&email.headers.message_id))
        }
        _ => None,
    });
    newest == Some(true)
}
