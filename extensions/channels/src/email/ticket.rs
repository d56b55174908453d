//! Stores a ticket that an integration submits for a customer, as the first message of a new email thread.
//! Invariant: one key gives at most one ticket, and a repeated request completes an interrupted one.

use super::contact::Contact;
use super::context::set_subject;
use super::delivery::{mask, message_cid};
use super::headers::{one_line, subject_line};
use super::identity::short_hash;
use super::intake::sender_of;
use super::placement::{
    mailbox_of, open_thread, pin_of, put_pin, put_site_pin, read_site_pins, relink, thread_visitor,
};
use super::reply_body::Content;
use crate::admission::visitor_of;
use crate::inbound::{self, propose};
use crate::{Account, customer, gate};
use host::{Error, File, Host, Visitor};
use proto::ids::SessionId;
use proto::log::command::{Command, Party};
use proto::model::channel::{DEVICE_WITHOUT_BOTS, InboundState};
use proto::model::customer::{SenderAddress, Trust};
use proto::model::directory::Pin;
use proto::model::experiment::Opening;
use proto::model::thread::{EmailAddress, EmailHeaders, EmailPart, EmailSend, Verification};

/// Takes the place of a Message-ID in cids and in the keys of files. A thread has only one such message.
const ID: &str = "submitted ticket";

/// What the customer wrote. The text and the files must fit into one message.
#[derive(Debug, Clone)]
pub struct Submission {
    pub contact: EmailAddress,
    /// The session of the user who wrote. The ticket stays theirs if their address changes, or another user has it too.
    pub user: Option<SessionId>,
    pub subject: String,
    pub text: String,
    pub files: Vec<File>,
}

/// One request to create a ticket.
pub struct TicketIntake<'a, H> {
    host: &'a H,
    account: &'a Account,
    thread: Visitor,
    thread_pin: u128,
    /// Holds the hash of the request in place of a thread.
    key_pin: Pin,
}

impl<'a, H: Host> TicketIntake<'a, H> {
    /// A retry must have the same `key` and `body_hash`. Both are hashed into stored pins, which must never change.
    pub fn new(host: &'a H, account: &'a Account, key: &str, body_hash: &str) -> TicketIntake<'a, H> {
        let thread_pin = pin_of(account, "ticket", key);
        let email = short_hash(format!("ticket key\n{}\n{key}", account.site).as_bytes());
        let request = SessionId(pin_of(account, "ticket request", &format!("{key}\n{body_hash}")));
        let key_pin = Pin { email, message_id: None, thread: request, parent: None, quota: None };
        TicketIntake { host, account, thread: thread_visitor(account, thread_pin), thread_pin, key_pin }
    }

    /// The session that has the ticket, or will have it.
    pub fn session(&self) -> SessionId {
        self.thread.session
    }

    /// Returns whether an earlier request has stored the message. If so, this completes that request.
    /// # Errors
    /// 422: the key was used for another request. 409: the ticket was erased.
    pub async fn resume(&self) -> Result<bool, Error> {
        self.check_key().await?;
        let state = self.host.find_message(self.session(), "").await?;
        match state.email {
            _ if state.is_thread_erased => Err(erased()),
            Some(email) if state.head > 0 => self.set_subject(&email.subject).await.map(|()| true),
            _ => Ok(false),
        }
    }

    /// Stores the message, which opens a conversation for agents. Returns the user's session, or else the address's.
    /// # Errors
    /// The site's moderation refuses it, or a file cannot be stored. After a temporary error, repeat the request.
    pub async fn store(&self, submission: Submission) -> Result<SessionId, Error> {
        let (host, Visitor { site, session, .. }) = (self.host, self.thread);
        let sender = visitor_of(self.account, &submission.contact.address);
        let state = host.find_message(sender.session, "").await?;
        let submission = Box::pin(self.admit(sender, &state, submission)).await?;
        let Submission { contact, user, subject, text, files } = submission;
        let parent = user.unwrap_or(sender.session);
        put_site_pin(host, site, self.key_pin.clone()).await?;
        // Another request with this key may have been first.
        let was_pinned = self.check_key().await?;
        Box::pin(self.open(parent, user.is_some() || state.is_linked, was_pinned, &contact, &subject)).await?;

        let mut part = EmailPart { cid: message_cid(ID, 0), text, attachments: Vec::new() };
        for (at, file) in files.into_iter().enumerate() {
            part.attachments.push(host.store_file(site, session, Party::Visitor, &format!("{ID}\n{at}"), file).await?);
        }
        gate::allow_acknowledgment(host, self.account, session, &part.cid).await?;
        Box::pin(customer::route_email(host, self.thread, &InboundState::default(), Trust::Unverified)).await?;
        let email = Box::new(self.email(contact, subject.clone(), part));
        propose(host, session, Command::SendEmail { session, site, email }).await?;
        self.set_subject(&subject).await.map(|()| parent)
    }

    /// Returns whether the thread has its pin already.
    async fn check_key(&self) -> Result<bool, Error> {
        let pins = read_site_pins(self.host, self.account.site, vec![self.key_pin.email, self.thread_pin]).await?;
        if pins.first().copied().flatten().is_none_or(|request| request == self.key_pin.thread) {
            return Ok(matches!(pins.get(1), Some(Some(_))));
        }
        let kind = Some("urn:everdesk:problem:key-reused".to_owned());
        Err(Error { kind, ..Error::new(422, "this Idempotency-Key was already used for a different request") })
    }

    /// Applies the blocks, rate limits and message filters of an email from this sender.
    async fn admit(&self, sender: Visitor, state: &InboundState, submission: Submission) -> Result<Submission, Error> {
        let Submission { contact, user, subject, text, files } = submission;
        let address = SenderAddress::Email(contact.address.clone());
        let customer_ms = Box::pin(customer::blocked_until_ms(self.host, sender, address)).await?;
        let blocked_until_ms = state.blocked_until_ms.max(customer_ms);
        let state = InboundState { blocked_until_ms, ..InboundState::default() };
        let names: String = files.iter().map(|file| format!("\n{}", file.name)).collect();
        self.host.moderate(sender, &state, &format!("{subject}\n{text}{names}")).await?;

        let subject = subject_line(&self.host.filter(sender, &subject, false).await?.unwrap_or(subject));
        let mut content = Content { text, ..Content::default() };
        mask(self.host, sender, &mut content).await?;
        let contact = EmailAddress { name: one_line(&contact.name), ..contact };
        Ok(Submission { contact, user, subject, text: content.text + &content.overflow, files })
    }

    /// Creates the thread, and the session of its sender if it is not known, in the order of an incoming email.
    async fn open(
        &self,
        sender: SessionId,
        is_known: bool,
        was_pinned: bool,
        from: &EmailAddress,
        subject: &str,
    ) -> Result<(), Error> {
        let contact = Contact { address: from.address.clone(), name: from.name.clone() };
        let parent = Some(sender);
        let email = self.thread_pin;
        let pin = Pin { email, message_id: Some(email), thread: self.session(), parent, quota: None };
        put_pin(self.host, self.account, pin).await?;
        if !open_thread(self.host, self.account, (self.thread, parent, email), (contact.clone(), subject)).await? {
            return Err(erased());
        }
        if was_pinned {
            relink(self.host, self.account, self.session(), parent, false).await?;
        }
        if is_known {
            // Otherwise the sender would expire as an inactive customer.
            let used = Command::RecordUse { session: sender, at_ms: self.host.now_ms() };
            return propose(self.host, sender, used).await.map(drop);
        }
        inbound::open(self.host, self.account, &sender_of(contact)).await.map(drop)
    }

    /// It has no Message-ID, so the first reply starts the thread in the customer's mail program. Anyone can type an
    /// address into a form, so the sender is not verified.
    fn email(&self, contact: EmailAddress, subject: String, part: EmailPart) -> EmailSend {
        let headers = EmailHeaders {
            author: contact.address.clone(),
            from: Some(contact),
            to: vec![EmailAddress { address: mailbox_of(self.account), name: String::new() }],
            subject,
            verification: Verification::Unknown,
            ..EmailHeaders::default()
        };
        EmailSend {
            from: Party::Visitor,
            device: DEVICE_WITHOUT_BOTS.to_owned(),
            parts: vec![part],
            headers,
            reply_to: None,
            html: None,
            recipients: Vec::new(),
            pins: vec![self.thread_pin],
            customer_attributes: Vec::new(),
            is_released: false,
            opening: Opening::default(),
        }
    }

    async fn set_subject(&self, subject: &str) -> Result<(), Error> {
        set_subject(self.host, self.account, (self.session(), &[]), ID, subject).await
    }
}

fn erased() -> Error {
    Error::new(409, "the ticket with this Idempotency-Key was erased: use a new key to create another one")
}
