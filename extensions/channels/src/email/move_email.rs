//! Moves a received email out of its thread, into a new ticket whose customer is its author.
//! Invariant: the original hides the email only after the new ticket has it, and every step can be repeated.

use super::contact::Contact;
use super::context::{history_page, set_subject};
use super::intake::sender_of;
use super::placement::{moved_email_pin, moved_id_pin, open_thread, pin_of, put_pin, session_in, thread_visitor};
use super::thread::without_prefixes;
use crate::Account;
use crate::admission::visitor_of;
use crate::inbound::{self, propose};
use chat::Audience;
use host::{Error, File, Host, Visitor};
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Command, Event, EventBody, Party};
use proto::model::attachment::Attachment;
use proto::model::channel::{DEVICE_WITHOUT_BOTS, InboundState};
use proto::model::directory::Pin;
use proto::model::experiment::Opening;
use proto::model::thread::{EmailPart, EmailSend, EmailThread, HeadersEvent, ThreadChange};
use proto::peer::{Page, ShardReply};

/// Reads the files of the thread that an email leaves.
pub trait FileSource {
    fn read(&self, session: SessionId, file: &Attachment) -> impl Future<Output = Result<Vec<u8>, Error>>;
}

/// An email as its thread has stored it.
struct Original {
    session: SessionId,
    event: HeadersEvent,
    /// The cid of its first message.
    cid: String,
    /// Its messages, and the events after them.
    events: Vec<Event>,
    /// Whether answers that cite its Message-ID mean this email, and no earlier one.
    owns_id: bool,
    /// The others who get a reply to all.
    recipients: Vec<String>,
}

/// Moves the email whose first message is at `seq`, and returns its new thread.
/// # Errors
/// 422: the email cannot be moved. After a temporary error, call it again.
pub async fn move_email(
    host: &impl Host,
    files: &impl FileSource,
    account: &Account,
    session: SessionId,
    seq: u64,
) -> Result<SessionId, Error> {
    let state = host.find_message(session, "").await?;
    let known = state.email.as_deref().and_then(|email| Some((email, email.thread.as_ref()?)));
    let Some((email, thread)) = known.filter(|(email, _)| email.site == account.site) else {
        return Err(Error::new(422, "only an email of an email thread can be moved"));
    };
    if let Some(moved) = email.open.moved.iter().find(|moved| moved.of == seq) {
        return Ok(moved.to);
    }
    let original = Box::pin(Original::read(host, account, (session, &state, thread), seq)).await?;
    let headers = &original.event.headers;
    let pin = pin_of(account, "moved thread", &format!("{session} {seq}"));
    let target = thread_visitor(account, pin);
    let to = target.session;
    let redirect = Pin {
        email: moved_email_pin(account, &headers.author, &original.cid),
        message_id: original.owns_id.then(|| moved_id_pin(account, &headers.message_id)),
        thread: to,
        parent: None,
        quota: None,
    };
    Box::pin(original.open_target(host, account, target, pin)).await?;
    let copy = host.find_message(to, &original.cid).await?;
    let first_seq = match &copy.earlier {
        Some((_, first_seq)) => *first_seq,
        None => {
            Box::pin(crate::customer::route_email(host, target, &copy, headers.verification.into())).await?;
            Box::pin(original.copy(host, files, target, &redirect)).await?
        }
    };
    Box::pin(original.copy_notes(host, target, first_seq)).await?;
    set_subject(host, account, (to, &[]), &original.cid, &without_prefixes(&headers.subject)).await?;
    put_pin(host, account, redirect).await?;
    let change = Box::new(ThreadChange::MoveOut { of: seq, to });
    propose(host, session, Command::Thread { session, site: account.site, change }).await?;
    Ok(to)
}

impl Original {
    async fn read(
        host: &impl Host,
        account: &Account,
        (session, state, thread): (SessionId, &InboundState, &EmailThread),
        seq: u64,
    ) -> Result<Original, Error> {
        let archived = state.head.saturating_sub(state.unarchived);
        match seq {
            1 => return Err(Error::new(422, "a ticket's first email cannot be moved: change the customer instead")),
            _ if (1..=archived).contains(&seq) => return Err(Error::new(422, "an archived email cannot be moved")),
            _ => {}
        }
        let before = seq.saturating_sub(1);
        let events = history_page(host, account, session, Page::After(before), HISTORY_LIMIT_MAX).await?;
        let found = events.iter().find_map(|event| match &event.body {
            EventBody::Headers(email) if email.of == seq && email.from == Party::Visitor => {
                Some((HeadersEvent::clone(email), event.ts_ms))
            }
            _ => None,
        });
        let first = events.first().filter(|first| first.seq == seq && !chat::is_recalled(&first.body));
        let cid = first.and_then(|first| first.body.sent_by()).map(|(.., cid)| cid.to_owned());
        let found = found.filter(|(email, _)| !email.headers.author.is_empty());
        let Some(((mut event, stored_ms), cid)) = found.zip(cid) else {
            return Err(Error::new(422, "seq must be the first message of a received email"));
        };
        let received_ms = event.headers.date_ms(stored_ms);
        event.headers.set_received_ms(received_ms);
        let earlier = history_page(host, account, session, Page::Before(seq), before - archived).await?;
        let id = &event.headers.message_id;
        let is_reused =
            earlier.iter().any(|one| matches!(&one.body, EventBody::Headers(email) if email.headers.message_id == *id));
        let owns_id = !id.is_empty() && !is_reused && session_in(id).is_none();
        let recipients = Audience::of(&event, thread, &[]).cc;
        Ok(Original { session, event, cid, events, owns_id, recipients })
    }

    /// Creates the thread, and the session of its customer.
    async fn open_target(&self, host: &impl Host, account: &Account, target: Visitor, pin: u128) -> Result<(), Error> {
        let headers = &self.event.headers;
        let name = headers.addresses().find(|one| one.address == headers.author).map(|one| one.name.clone());
        let contact = Contact { address: headers.author.clone(), name: name.unwrap_or_default() };
        let sender = visitor_of(account, &contact.address).session;
        let parent = Some(sender);
        put_pin(host, account, Pin { email: pin, message_id: Some(pin), thread: target.session, parent, quota: None })
            .await?;
        let subject = without_prefixes(&headers.subject);
        if !open_thread(host, account, (target, parent, pin), (contact.clone(), &subject)).await? {
            return Err(Error::new(422, "the email's author was erased"));
        }
        if !host.find_message(sender, "").await?.is_linked {
            inbound::open(host, account, &sender_of(contact)).await?;
        }
        Ok(())
    }

    /// Stores the messages, files and headers in one command. Returns the seq of the first message.
    async fn copy(
        &self,
        host: &impl Host,
        files: &impl FileSource,
        target: Visitor,
        redirect: &Pin,
    ) -> Result<u64, Error> {
        let mut parts = Vec::new();
        let mut copies: Vec<(AttachmentId, AttachmentId)> = Vec::new();
        for event in self.events.iter().filter(|event| event.seq <= self.event.last && !chat::is_recalled(&event.body))
        {
            let EventBody::Message { from: Party::Visitor, cid, text, attachments, .. } = &event.body else { continue };
            let mut part = EmailPart { cid: cid.to_string(), text: text.to_string(), attachments: Vec::new() };
            for file in attachments {
                let copy = store_copy(host, target, file, files.read(self.session, file).await?).await?;
                part.attachments.push(copy);
                copies.push((file.id, copy));
            }
            parts.push(part);
        }
        let mut html = None;
        if let Some(file) = self.event.files.first() {
            let mut text = String::from_utf8_lossy(&files.read(self.session, file).await?).into_owned();
            for (before, after) in copies {
                text = text.replace(&format!("cid:{before}"), &format!("cid:{after}"));
            }
            html = Some(store_copy(host, target, file, text.into_bytes()).await?);
        }
        let email = Box::new(EmailSend {
            from: Party::Visitor,
            device: DEVICE_WITHOUT_BOTS.to_owned(),
            parts,
            headers: self.event.headers.clone(),
            reply_to: None,
            html,
            recipients: self.recipients.clone(),
            pins: [redirect.email].into_iter().chain(redirect.message_id).collect(),
            customer_attributes: Vec::new(),
            is_released: true,
            opening: Opening::default(),
        });
        let command = Command::SendEmail { session: target.session, site: target.site, email };
        match propose(host, target.session, command).await? {
            ShardReply::Sent { seq, .. } => Ok(seq),
            _ => Err(Error::new(500, "the shard returned an unexpected reply")),
        }
    }

    /// Copies the email's trimmed lines, and the note that lists what was left out of it.
    async fn copy_notes(&self, host: &impl Host, target: Visitor, first_seq: u64) -> Result<(), Error> {
        for event in &self.events {
            let EventBody::Act { from, device, act, .. } = &event.body else { continue };
            if chat::quoted_email(&event.body) != Some(self.event.of) {
                continue;
            }
            let cid = match chat::trimmed_note_target(&event.body) {
                Some(_) => chat::trimmed_note_cid(first_seq),
                None => chat::omission_note_cid(first_seq),
            };
            let note = Command::Act {
                session: target.session,
                site: Some(target.site),
                from: *from,
                device: device.clone(),
                n: 0,
                cid: cid.into(),
                act: act.clone(),
            };
            propose(host, target.session, note).await?;
        }
        Ok(())
    }
}

async fn store_copy(
    host: &impl Host,
    target: Visitor,
    file: &Attachment,
    bytes: Vec<u8>,
) -> Result<AttachmentId, Error> {
    let key = format!("moved\n{}", file.id);
    host.store_file(target.site, target.session, Party::Visitor, &key, File { name: file.name.clone(), bytes }).await
}
