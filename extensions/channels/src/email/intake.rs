//! Stores an incoming email in its thread or its sender's session, or lists it as filtered. For a bounce, it marks the
//! original message as failed.
//! Invariant: no header can reach a web visitor, or change the contact of a conversation.

use super::author::{Customer, NewEmail, Role, recognize};
use super::bounce;
use super::comparison::Verdict;
use super::contact::{Contact, forwarded_sender};
use super::context::{
    HOUR_MS, count_recent, history, kept_subject, read_body, sent_text, set_subject, unverified_text,
};
use super::delivery::{
    self, Stored, add_note, admit_email, drop_unfiltered, mask, message_cid, passes_filters, store, store_as_notes,
};
use super::erased_recipients::remove_erased_from_repeat;
use super::filtered;
use super::headers::subject_line;
use super::identity::{Candidate, Identity, Known, REMOVED_TEXT, UNSURE_TEXT, identify};
use super::incoming::Incoming;
use super::placement::{
    EMAILS_PER_HOUR_MAX, Place, Placement, import_pin, is_thread_open, locating_pins, may_be_erased, open_thread,
    pin_of, relink,
};
use super::reply_body::{Content, readable_text};
use super::thread::Thread;
use crate::admission::{MAYBE_ERASED_TEXT, remember_left_out, visitor_of};
use crate::inbound::{self, Outcome};
use crate::{Account, LeftOut, Reason, Sender};
use host::{Error, Host, Visitor};
use proto::ids::SessionId;
use proto::log::command::{Command, Event, Party};
use proto::model::bot::HandoffReason;
use proto::model::channel::{DEVICE, DEVICE_WITHOUT_BOTS, InboundState, ReplyAddress};
use proto::model::experiment::Opening;
use proto::model::thread::{EmailHeaders, EmailSend, Verification};

const OWN_ADDRESS_TEXT: &str = "the channel's own address or a group sent this email, and it names no other sender";
const JUNK_TEXT: &str = "it is in the mailbox's Junk folder";

/// The result of processing an email.
#[derive(Debug, PartialEq, Eq)]
pub enum Arrival {
    Message(SessionId, Stored),
    /// A bounce, with an `Outcome::Undelivered` for each message in our email that had not failed before.
    Bounce(Vec<Outcome>),
    /// An automatic reply, bulk mail, a report, or one of our own emails.
    Ignored(LeftOut),
    /// The site refuses the email, with this HTTP status.
    Refused(LeftOut, u16),
}

/// Stores an email. `sent_from` is the address in `From` of the account's replies, by which quotations are recognized.
/// # Errors
/// A temporary failure: deliver the email again.
pub async fn accept(
    host: &impl Host,
    account: &Account,
    mut email: Incoming,
    sent_from: &str,
) -> Result<Arrival, Error> {
    Box::pin(remove_erased_from_repeat(host, account, &mut email)).await?;
    let own = [account.get("address"), sent_from];
    let forwarder = || email.forwarder.clone().map(|address| Contact { address, name: String::new() });
    let contact = email.contact(own).or_else(forwarder);
    let author = contact.as_ref().map_or("", |contact| contact.address.as_str());
    let pin = |purpose: &str| pin_of(account, purpose, &format!("{author}\n{}", email.id));
    let mut later_pins = Vec::new();
    if let Some(contact) = &contact {
        later_pins.push(filtered::filtered_pin(account, contact, &email));
        later_pins.extend(locating_pins(account, author, &email));
    }
    let candidate = Candidate {
        sender: visitor_of(account, author),
        key: pin("content"),
        thread_pins: vec![pin("email"), import_pin(author, &email.id)],
        later_pins,
        id: email.id.clone(),
        subject: email.thread.subject.clone(),
        raw: email.raw.clone(),
        original: email.original.clone(),
        received_ms: email.received_ms,
        is_released: email.is_released,
    };
    let sent = |session: SessionId, events: &[Event]| sent_text(account, session, events, sent_from);
    let Identity { id, verdict, known } = if email.report.is_some() {
        Identity { id: email.id.clone(), verdict: Verdict::Different, known: Known::default() }
    } else {
        Box::pin(identify(host, &candidate, sent)).await?
    };
    if verdict == Verdict::Removed {
        return Ok(Arrival::Ignored(LeftOut::new(&email.cid(), Reason::Erased, REMOVED_TEXT)));
    }
    email.id = id;
    let arrival = if let Verdict::Imported(session, seq) = verdict {
        Arrival::Message(session, Stored { seq, dup: true })
    } else {
        let doubt = match verdict {
            Verdict::Unsure => Some(UNSURE_TEXT),
            _ => may_be_erased(host, account, author, email.arrived_ms()).then_some(MAYBE_ERASED_TEXT),
        };
        let intake = Intake { host, account, sent_from, doubt, known: &known };
        Box::pin(intake.sort(email.clone(), contact.clone())).await?
    };
    let contact = contact.unwrap_or_default();
    match &arrival {
        Arrival::Message(..) => Box::pin(filtered::remove(host, account, &email, &contact, &known.pins)).await?,
        Arrival::Ignored(left_out) | Arrival::Refused(left_out, _) if left_out.code != Reason::Erased => {
            Box::pin(filtered::keep(host, account, (email, contact), left_out)).await?;
        }
        _ => {}
    }
    Ok(arrival)
}

struct Intake<'a, H> {
    host: &'a H,
    account: &'a Account,
    sent_from: &'a str,
    /// Why an agent must decide whether the email is stored.
    doubt: Option<&'static str>,
    known: &'a Known,
}

/// An email that may be stored.
struct Admitted {
    email: Incoming,
    content: Content,
    /// The latest events of its session.
    events: Vec<Event>,
    /// Whether the body has text. Otherwise `content` has the subject.
    has_text: bool,
    /// Whether an agent released it, or an earlier delivery stored it.
    is_exempt: bool,
}

impl<H: Host> Intake<'_, H> {
    async fn sort(&self, email: Incoming, contact: Option<Contact>) -> Result<Arrival, Error> {
        let (host, account, cid) = (self.host, self.account, message_cid(&email.id, 0));
        if let Some(report) = &email.report {
            return Box::pin(bounce::apply(host, account, report, &cid)).await;
        }
        let Some(contact) = contact else {
            return Ok(match (email.automatic, &email.from, &email.skip_reason) {
                (Some(header), ..) => Arrival::Ignored(automatic(&cid, header)),
                (None, Some(_), _) => Arrival::Ignored(LeftOut::new(&cid, Reason::OwnAddress, OWN_ADDRESS_TEXT)),
                (None, None, Some(why)) => Arrival::Refused(unreadable(&cid, why), email.refusal.unwrap_or(422)),
                (None, None, None) => {
                    let reason = "the email has no sender to which we can reply";
                    Arrival::Refused(LeftOut::new(&cid, Reason::NoSender, reason), 400)
                }
            });
        };
        let (sender, visitor) = (sender_of(contact.clone()), visitor_of(account, &contact.address));
        let state = match self.known.sender.as_deref() {
            Some(state) => state.clone(),
            None => host.find_message(visitor.session, &cid).await?,
        };
        let own = Place { visitor, state, is_thread: false, is_pinned: false };
        let mut placement = Placement::new(account, &contact.address, &email, own.clone());
        placement.known_pins.clone_from(&self.known.pins);
        if Box::pin(placement.was_erased(host, &contact.address)).await? {
            let reason = "the sender or the thread was erased after this email arrived";
            return Ok(Arrival::Ignored(LeftOut::new(&cid, Reason::Erased, reason)));
        }
        let stored = async {
            let place = placement.locate(host, &contact.address).await?;
            if email.is_junk && !place.continues_thread(&contact.address) {
                return Box::pin(self.leave_out_junk(&cid, &sender, &own, &place)).await;
            }
            match Box::pin(self.admit(email, &sender, (&own, &place))).await? {
                Ok(admitted) => Box::pin(self.store(admitted, contact, (&own, place), &placement)).await,
                Err(arrival) => Ok(arrival),
            }
        };
        let stored: Result<Arrival, Error> = Box::pin(stored).await;
        match stored {
            Err(error) if !error.is_temporary() => {
                let left_out = self.leave_out(&sender, &own.state, LeftOut::refused(&cid, &error)).await?;
                Ok(Arrival::Refused(left_out, error.status))
            }
            result => result,
        }
    }

    /// Reads the body, and applies blocklists and filters. The inner error is the result for an email that is not
    /// stored. `own` is the sender's session.
    async fn admit(
        &self,
        email: Incoming,
        sender: &Sender,
        (own, place): (&Place, &Place),
    ) -> Result<Result<Box<Admitted>, Arrival>, Error> {
        let (host, account, session) = (self.host, self.account, place.visitor.session);
        let events = history(host, account, session, &place.state).await?;
        let sent = sent_text(account, session, &events, self.sent_from);
        let ((mut content, skip_reason), email) = host.parse(move || (read_body(&email, session, sent), email)).await?;
        let (cid, has_text) = (message_cid(&email.id, 0), !content.text.is_empty() && skip_reason.is_none());
        if content.text.is_empty() {
            content.text.clone_from(&email.thread.subject);
        }
        content.html = content.html.take().filter(|_| place.state.earlier.is_none());
        // Threads have the block and the rate limits of their sender.
        let address = proto::model::customer::SenderAddress::Email(sender.user.clone());
        let customer_ms = Box::pin(crate::customer::blocked_until_ms(host, own.visitor, address)).await?;
        let blocked_until_ms = own.state.blocked_until_ms.max(place.state.blocked_until_ms).max(customer_ms);
        let state = InboundState { blocked_until_ms, ..place.state.clone() };
        if email.is_released && !state.is_erased {
            drop_unfiltered(host, own.visitor, &mut content).await?;
        } else if !admit_email(host, own.visitor, &state, &email.thread.subject, &mut content).await? {
            return Ok(Err(known_arrival(place, &cid)));
        }
        let addresses = [account.get("address"), self.sent_from];
        let is_exempt = email.is_released || state.earlier.is_some();
        // A released email may name no customer. An agent then changes the customer of its thread.
        let has_contact = is_exempt || email.contact(addresses).is_some();
        // Two of our mailboxes could otherwise answer each other forever.
        let is_always_allowed = own.state.email.as_ref().is_some_and(|known| known.is_always_allowed)
            && !email.is_other_mailbox(account, &sender.user);
        let is_allowed = is_exempt || is_always_allowed;
        let doubt = self.doubt.filter(|_| !is_exempt).unwrap_or_default();
        let left_out = match (email.automatic, &skip_reason) {
            (Some(header), _) if !is_allowed || !has_contact => automatic(&cid, header),
            _ if !has_contact => LeftOut::new(&cid, Reason::OwnAddress, OWN_ADDRESS_TEXT),
            _ if !doubt.is_empty() => {
                return Box::pin(self.leave_out_unsure(&email, sender, own, content, doubt)).await.map(Err);
            }
            (_, Some(why)) if !is_exempt => unreadable(&cid, why),
            _ => return Ok(Ok(Box::new(Admitted { email, content, events, has_text, is_exempt }))),
        };
        let text = format!("{}{}", content.text, content.remarks());
        let left_out = match forwarded_sender(&text, addresses).filter(|_| !has_contact).map(sender_of) {
            Some(customer) => Box::pin(self.leave_out_forward(&customer, email.arrived_ms(), left_out)).await?,
            None => self.leave_out(sender, &own.state, left_out).await?,
        };
        Ok(Err(match email.refusal {
            Some(status) => Arrival::Refused(left_out, status),
            None => Arrival::Ignored(left_out),
        }))
    }

    async fn store(
        &self,
        mut admitted: Box<Admitted>,
        contact: Contact,
        (own, place): (&Place, Place),
        placement: &Placement<'_>,
    ) -> Result<Arrival, Error> {
        let (host, account, cid) = (self.host, self.account, message_cid(&admitted.email.id, 0));
        let (subject, mut headers) = match Box::pin(self.mask(&mut admitted, own.visitor)).await {
            Err(error) if !error.is_temporary() && place.state.earlier.is_some() => {
                return Ok(known_arrival(&place, &cid));
            }
            masked => masked?,
        };
        let Admitted { email, content, events, has_text, is_exempt } = *admitted;
        let customer = Box::pin(Customer::choose(host, account, &place, &contact.address, &email, &content)).await?;
        let (mut place, is_flood) = Box::pin(placement.pin(host, place, customer.session(account))).await?;
        Box::pin(customer.open(host, account, &mut place, &subject, placement.pins[0], &cid)).await?;
        let (session, id, authserv) = (place.visitor.session, email.id.as_str(), account.get("trusted_authserv"));
        let is_from = email.from.as_ref() == Some(&contact.address);
        let verification = email.verify(&contact.address, authserv);
        headers.author.clone_from(&contact.address);
        headers.verification = verification;
        let earlier = place.state.earlier.as_ref().map(|(device, _)| device.as_str());
        let is_over_limit =
            earlier.is_none() && (is_flood || count_recent(&events, host.now_ms()) >= EMAILS_PER_HOUR_MAX as usize);
        let is_contact = place.state.email.as_ref().is_none_or(|known| known.contact == contact.address);
        let is_trusted = headers.is_verified() && is_contact;
        let may_be_answered = is_exempt || host.takeover(session).follows(email.received_ms);
        let is_own = email.mailboxes.iter().any(|own| own.eq_ignore_ascii_case(&contact.address));
        let is_direct = !email.is_relayed && !is_own;
        let is_for_staff = may_be_answered || continues_outside_exchange(&place, &headers, &events);
        let mut is_for_bots = is_trusted && is_direct && !is_over_limit && has_text && !is_for_staff;
        let mut role = Role::Ordinary;
        // A repeated delivery of an older email must not move the thread back.
        if earlier.is_none() {
            let thread = Thread { subject: subject.clone(), references: email.thread.references.clone() };
            let opened = self.open((own, &place), (contact, verification), thread, placement.pins[0], &events);
            if place.state.is_erased || !Box::pin(opened).await? {
                return Ok(known_arrival(&place, &cid));
            }
            is_for_bots &= !Box::pin(placement.link_to_cited(host, &place)).await?;
            let new = NewEmail { email: &email, headers: &headers, customer, events: &events };
            role = Box::pin(recognize(host, account, &place, new)).await?;
            is_for_bots &= role == Role::Ordinary;
            let is_from_person = email.automatic.is_none() && is_direct && !is_over_limit;
            if verification == Verification::Unknown && is_contact && is_from_person && !may_be_answered {
                Box::pin(crate::gate::allow_acknowledgment(host, account, session, &cid)).await?;
            }
            // No bot has a thread before the email that starts it.
            let starts_thread = place.is_thread && place.state.head == 0 && headers.references.is_empty();
            if !is_for_bots && !starts_thread {
                let handoff = Command::Handoff { session, seen: u64::MAX, reason: HandoffReason::LowConfidence };
                inbound::propose(host, session, handoff).await?;
            }
        }
        // A session recognizes a duplicate only on the same device.
        let device = earlier.unwrap_or(if is_for_bots { DEVICE } else { DEVICE_WITHOUT_BOTS });
        if is_contact && earlier.is_none() {
            Box::pin(crate::customer::route_email(host, place.visitor, &place.state, verification.into())).await?;
        }
        let mut whole = self.command(&email, headers, device, placement);
        if let Role::Teammate(recipients) = role {
            whole.recipients = recipients;
        }
        let stored = Box::pin(store(host, (account.site, session, device), id, content, Some(whole))).await?;
        // A thread keeps its first subject.
        let first = place.state.email.as_ref().filter(|known| place.is_thread && !known.subject.is_empty());
        let subject = first.map_or(subject, |known| kept_subject(&events, &known.subject));
        set_subject(host, account, (session, &events), id, &subject).await?;
        if !is_from || verification == Verification::Failed {
            let (key, text) = (format!("{id}\nunverified"), unverified_text(&email, is_from));
            add_note(host, account.site, session, &key, text).await?;
        }
        if is_over_limit {
            let text =
                format!("This sender wrote more than {EMAILS_PER_HOUR_MAX} emails in an hour, so no bot answers.");
            add_note(host, account.site, session, &format!("limit {}", host.now_ms() / HOUR_MS), text).await?;
        }
        Ok(Arrival::Message(session, stored))
    }

    /// Applies the filters. Returns the subject without `Re:`, and the headers.
    async fn mask(&self, admitted: &mut Admitted, from: Visitor) -> Result<(String, EmailHeaders), Error> {
        let (mut subject, mut headers) =
            (admitted.email.thread.subject.clone(), admitted.email.envelope.headers.clone());
        if !subject.is_empty()
            && let Some(new) = self.host.filter(from, &subject, false).await?.filter(|new| *new != subject)
        {
            subject = subject_line(&new);
            headers.subject.clone_from(&subject);
        }
        mask(self.host, from, &mut admitted.content).await?;
        Ok((subject, headers))
    }

    /// Creates the sessions that the email needs. Returns false if its thread was erased.
    async fn open(
        &self,
        (own, place): (&Place, &Place),
        (contact, verification): (Contact, Verification),
        thread: Thread,
        pin: u128,
        events: &[Event],
    ) -> Result<bool, Error> {
        let (host, account, mut sender) = (self.host, self.account, sender_of(contact.clone()));
        let dmarc = Box::pin(crate::customer::dmarc_fact(host, own.visitor, &own.state, verification)).await?;
        let is_current = own.state.is_linked && dmarc.is_none();
        sender.facts.extend(dmarc);
        if !place.is_thread {
            (sender.to.thread, sender.to.is_verified) = (thread.stored(), verification == Verification::Passed);
            return inbound::open(host, account, &sender).await.map(|_| true);
        }
        let is_parent = place.state.email.as_ref().is_none_or(|known| known.contact == contact.address);
        let ids = (place.visitor, Some(own.visitor.session), pin);
        // Opening also counts as a use, which only a thread without messages needs in order not to expire.
        let has_message = events.iter().any(|event| event.body.message_author().is_some());
        // The thread may have been erased since `place` was read. A read finds that out for less than a command.
        let is_open = (has_message && is_thread_open(host, account, place.visitor).await?)
            || open_thread(host, account, ids, (contact, &thread.subject)).await?;
        if is_open && place.is_pinned {
            relink(host, account, place.visitor.session, Some(own.visitor.session), false).await?;
        }
        if is_open && is_parent && is_current {
            // Otherwise the parent would expire as an inactive customer.
            let (session, at_ms) = (own.visitor.session, host.now_ms());
            inbound::propose(host, session, Command::RecordUse { session, at_ms }).await?;
        } else if is_open && is_parent {
            inbound::open(host, account, &sender).await?;
        }
        Ok(is_open)
    }

    fn command(
        &self,
        email: &Incoming,
        headers: EmailHeaders,
        device: &str,
        placement: &Placement<'_>,
    ) -> Box<EmailSend> {
        let mailboxes = email.mailboxes.iter().map(String::as_str);
        let own: Vec<&str> = mailboxes.chain([self.account.get("address"), self.sent_from]).collect();
        // Otherwise anyone could name a customer as the sender, and get a copy of the reply.
        let names_recipients = email.from.as_ref() == Some(&headers.author)
            && email.verify(&headers.author, self.account.get("trusted_authserv")) != Verification::Failed;
        Box::new(EmailSend {
            reply_to: None,
            from: Party::Visitor,
            device: device.to_owned(),
            parts: Vec::new(),
            recipients: if names_recipients { email.envelope.recipients(&headers.author, &own) } else { Vec::new() },
            headers,
            html: None,
            pins: placement.pins.to_vec(),
            customer_attributes: Vec::new(),
            is_released: email.is_released,
            opening: Opening::default(),
        })
    }

    /// Records in the sender's session that the email was left out. [`accept`] then adds it to the Filtered list.
    async fn leave_out(&self, from: &Sender, state: &InboundState, left_out: LeftOut) -> Result<LeftOut, Error> {
        remember_left_out(self.host, (self.account, from), state, left_out).await
    }

    /// An email that is already in a conversation stays there.
    async fn leave_out_junk(&self, cid: &str, sender: &Sender, own: &Place, place: &Place) -> Result<Arrival, Error> {
        if place.state.earlier.is_some() || place.state.is_erased {
            return Ok(known_arrival(place, cid));
        }
        let left_out = LeftOut::new(cid, Reason::Junk, JUNK_TEXT);
        self.leave_out(sender, &own.state, left_out).await.map(Arrival::Ignored)
    }

    /// Leaves out an email for review. Agents get it as private notes, unless the Filtered list keeps its original.
    async fn leave_out_unsure(
        &self,
        email: &Incoming,
        sender: &Sender,
        own: &Place,
        content: Content,
        reason: &str,
    ) -> Result<Arrival, Error> {
        let (host, raw) = (self.host, email.raw.clone());
        let left_out = LeftOut::new(&message_cid(&email.id, 0), Reason::Other, reason);
        let mut left_out = self.leave_out(sender, &own.state, left_out).await?;
        let text = host.parse(move || readable_text(&raw)).await?;
        let keeps_original = passes_filters(host, own.visitor, text.as_deref()).await?;
        if left_out.session.is_some() && !keeps_original {
            let heading = format!("A message was left out: {reason}.\n\nSubject: {}", email.thread.subject);
            let noted = store_as_notes(host, (own.visitor, delivery::DEVICE), &email.id, &heading, content);
            left_out.seq = Some(Box::pin(noted).await?);
        }
        Ok(Arrival::Ignored(left_out))
    }

    /// Keeps a forward with the customer whom it quotes, so that it is erased with them.
    async fn leave_out_forward(
        &self,
        customer: &Sender,
        received_ms: u64,
        left_out: LeftOut,
    ) -> Result<LeftOut, Error> {
        let session = visitor_of(self.account, &customer.user).session;
        let state = self.host.find_message(session, &left_out.cid).await?;
        if state.is_erased || self.host.takeover(session).has_erased(received_ms) {
            return Ok(LeftOut::new(&left_out.cid, Reason::Erased, "the forwarded email's sender was erased"));
        }
        self.leave_out(customer, &state, left_out).await
    }
}

pub(super) fn sender_of(Contact { address: user, name }: Contact) -> Sender {
    let to = ReplyAddress { address: user.clone(), thread: String::new(), is_verified: false };
    Sender { facts: vec![("email", user.clone()), ("name", name)], user, to }
}

/// Whether the email answers one that Everdesk does not have, or staff have written in its thread from a mail program.
/// A bot does not know what they said.
fn continues_outside_exchange(place: &Place, headers: &EmailHeaders, events: &[Event]) -> bool {
    let is_echo = |event: &Event| {
        event.body.message_author().is_some() && matches!(event.body.sent_by(), Some((Party::System, DEVICE, _)))
    };
    (place.state.head == 0 && !headers.references.is_empty()) || (place.is_thread && events.iter().any(is_echo))
}

/// The result for an email that an earlier delivery stored, or whose session was erased.
fn known_arrival(place: &Place, cid: &str) -> Arrival {
    match &place.state.earlier {
        Some((_, seq)) => Arrival::Message(place.visitor.session, Stored { seq: *seq, dup: true }),
        None => Arrival::Ignored(LeftOut::new(cid, Reason::Erased, "the sender was erased after an earlier delivery")),
    }
}

fn unreadable(cid: &str, why: &str) -> LeftOut {
    LeftOut::new(cid, Reason::Unreadable, format!("the email could not be read: {why}"))
}

fn automatic(cid: &str, header: &str) -> LeftOut {
    LeftOut::new(cid, Reason::Automatic, format!("the header {header} marks this email as automatic"))
}

#[cfg(test)]
#[path = "admission_tests.rs"]
mod admission_tests;
#[cfg(test)]
#[path = "bounce_tests.rs"]
mod bounce_tests;
#[cfg(test)]
#[path = "intake_tests.rs"]
mod tests;
#[cfg(test)]
#[path = "thread_tests.rs"]
mod thread_tests;
