//! Groups a mailbox's earlier emails into threads by their headers, and selects those that wait for an answer.
//! Invariant: a thread is selected only for an email that is neither stored nor erased, so an import can be repeated.

use super::closed_threads;
use super::contact::Contact;
use super::delivery::message_cid;
use super::echo::staff_recipients;
use super::erased_recipients::erased_address_id;
use super::incoming::Incoming;
use super::intake::sender_of;
use super::placement::{
    email_pin, import_pin, mailbox_of, message_pin, open_thread, participant_id, pin_of, put_pin, read_pins, sent_pin,
    session_in, thread_visitor,
};
use super::probe::outside_subject_of;
use crate::admission::{unless_final, visitor_of};
use crate::{Account, inbound};
use chat::limits::DIRECTORY_PAGE_MAX;
use host::{Error, Host};
use proto::ids::SessionId;
use proto::model::directory::{IdentifierKind, Pin};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// An admin's request to import earlier emails. Times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogRequest {
    pub since_ms: u64,
    pub requested_ms: u64,
}

/// What the selection needs to know about an email.
#[derive(Debug, Clone)]
pub struct OldEmail {
    received_ms: u64,
    id: String,
    subject: String,
    references: Vec<String>,
    direction: Direction,
}

#[derive(Debug, Clone)]
enum Direction {
    /// `recipients` is empty unless a teammate wrote it.
    Incoming {
        author: String,
        name: String,
        is_answered: bool,
        recipients: Vec<String>,
    },
    Sent {
        recipients: Vec<String>,
    },
}

impl OldEmail {
    /// `is_answered`: a mail program has flagged it so. `None`: no customer wrote it.
    pub fn incoming(account: &Account, email: &Incoming, is_answered: bool) -> Option<OldEmail> {
        let own = account.get("address");
        let is_personal = email.automatic.is_none() && outside_subject_of(email).is_none();
        let Contact { address: author, name } = email.contact([own, own]).filter(|_| is_personal)?;
        Some(OldEmail::new(email, Direction::Incoming { author, name, is_answered, recipients: Vec::new() }))
    }

    /// Makes the incoming `email` an answer to its recipients, if one of these teammates wrote it.
    pub fn among(mut self, teammates: &BTreeSet<String>, account: &Account, email: &Incoming) -> OldEmail {
        if let Direction::Incoming { author, recipients, .. } = &mut self.direction
            && teammates.contains(author.as_str())
            && email.is_personally_from(account, author)
        {
            *recipients = email.other_recipients(account);
        }
        self
    }

    /// `None`: no person sent it from a mail program.
    pub fn sent(account: &Account, email: &Incoming) -> Option<OldEmail> {
        let recipients = staff_recipients(account, email);
        (!recipients.is_empty()).then(|| OldEmail::new(email, Direction::Sent { recipients }))
    }

    fn new(email: &Incoming, direction: Direction) -> OldEmail {
        let references = email.envelope.headers.references.clone();
        let subject = email.thread.subject.clone();
        OldEmail { received_ms: email.arrived_ms(), id: email.id.clone(), subject, references, direction }
    }

    /// Whether the email or its author was erased after it arrived.
    pub fn is_erased(&self, host: &impl Host, account: &Account) -> bool {
        let Direction::Incoming { author, .. } = &self.direction else { return false };
        self.precedes_erasure(host, account, author, &self.id)
    }

    /// Whether this person, or their email with this ID, was erased after this email arrived.
    fn precedes_erasure(&self, host: &impl Host, account: &Account, author: &str, id: &str) -> bool {
        let listed = chat::identifier_hash(account.site, IdentifierKind::Email, author).map(erased_address_id);
        let ids = [
            visitor_of(account, author).session,
            participant_id(&mailbox_of(account), author),
            SessionId(email_pin(account, author, id)),
        ];
        ids.into_iter().chain(listed).any(|id| host.takeover(id).erased_ms > self.received_ms)
    }
}

/// The threads in which someone waits for an answer, oldest first. Each is a list of positions in `emails`, in the order
/// in which they must be stored.
/// # Errors
/// The site's directory is not available.
pub async fn unanswered_threads(
    host: &impl Host,
    account: &Account,
    emails: &[OldEmail],
) -> Result<Vec<Vec<usize>>, Error> {
    let mut order: Vec<usize> = (0..emails.len()).filter(|at| !emails[*at].is_erased(host, account)).collect();
    order.sort_by_key(|at| (emails[*at].received_ms, matches!(emails[*at].direction, Direction::Sent { .. })));
    let threads = group(emails, order);
    let mut questions = Vec::new();
    for (number, thread) in threads.iter().enumerate() {
        questions.extend(open_questions(emails, thread).into_iter().map(|(author, id)| (number, author, id)));
    }
    let mut wanted = BTreeSet::new();
    for page in questions.chunks(DIRECTORY_PAGE_MAX / 3) {
        let mut hashes = Vec::new();
        for (_, author, id) in page {
            hashes.extend([email_pin(account, author, id), pin_of(account, "content", &format!("{author}\n{id}"))]);
            hashes.push(import_pin(author, id));
        }
        let pinned = read_pins(host, account, hashes).await?;
        for ((number, _, id), pins) in page.iter().zip(pinned.chunks(3)) {
            let is_missing = match *pins {
                [None, _, None] => true,
                // Intake may have stopped after it pinned the email. A history import pins no content.
                [Some(session), Some(_), _] => {
                    let state = host.find_message(session, &message_cid(id, 0)).await?;
                    state.earlier.is_none() && !state.is_erased && !state.is_thread_erased
                }
                _ => false,
            };
            wanted.extend(is_missing.then_some(*number));
        }
    }
    Ok(wanted.into_iter().map(|number| threads[number].clone()).collect())
}

/// Creates the thread of `emails` if we began it, because a sent email only joins an existing one. Call it before the
/// emails are stored.
/// # Errors
/// All are temporary.
pub async fn open_own_thread(host: &impl Host, account: &Account, emails: &[OldEmail]) -> Result<(), Error> {
    let Some(Exchange { ours, answer, author, contact }) = first_exchange(emails) else { return Ok(()) };
    // Our email is about the customer, so it must not return after their erasure.
    if ours.precedes_erasure(host, account, &contact.address, &answer.id) {
        return Ok(());
    }
    let sender = visitor_of(account, &contact.address);
    let state = host.find_message(sender.session, "").await?;
    if author != contact.address && closed_threads::links_strangers(&state) {
        return Ok(());
    }
    let pin = sent_pin(account, &ours.id);
    let parent = Some(sender.session);
    let visitor = thread_visitor(account, pin);
    let mut hashes = vec![pin, email_pin(account, author, &answer.id)];
    hashes.extend(ours.references.iter().chain([&ours.id]).map(|id| message_pin(account, id)));
    let pinned = read_pins(host, account, hashes).await?;
    let is_new = pinned.iter().all(Option::is_none) && ours.references.iter().all(|id| session_in(id).is_none());
    let is_begun = pinned.first() == Some(&Some(visitor.session));
    if !is_new && !is_begun {
        return Ok(());
    }
    let message_id = Some(message_pin(account, &ours.id));
    put_pin(host, account, Pin { email: pin, message_id, thread: visitor.session, parent, quota: None }).await?;
    if !state.is_linked {
        let from = sender_of(contact.clone());
        unless_final(inbound::open(host, account, &from).await)?;
    }
    unless_final(open_thread(host, account, (visitor, parent, pin), (contact, ours.subject.as_str())).await)?;
    Ok(())
}

/// Our email that begins a thread, and the first answer.
struct Exchange<'a> {
    ours: &'a OldEmail,
    answer: &'a OldEmail,
    /// Who wrote `answer`.
    author: &'a str,
    /// The first of our recipients to answer, or else the first of them.
    contact: Contact,
}

fn first_exchange(emails: &[OldEmail]) -> Option<Exchange<'_>> {
    let ours = emails.first()?;
    let Direction::Sent { recipients } = &ours.direction else { return None };
    let answers = || {
        emails.iter().filter_map(|email| match &email.direction {
            Direction::Incoming { author, name, .. } => Some((email, author, name)),
            Direction::Sent { .. } => None,
        })
    };
    let (answer, author, _) = answers().next()?;
    let contact = match answers().find(|(_, author, _)| recipients.contains(author)) {
        Some((_, address, name)) => Contact { address: address.clone(), name: name.clone() },
        None => Contact { address: recipients.first()?.clone(), name: String::new() },
    };
    Some(Exchange { ours, answer, author, contact })
}

/// An email joins the thread of the newest email that it refers to. Its own ID selects nothing, because forms reuse it.
fn group(emails: &[OldEmail], order: Vec<usize>) -> Vec<Vec<usize>> {
    let mut threads: Vec<Vec<usize>> = Vec::new();
    let mut by_id: BTreeMap<&str, usize> = BTreeMap::new();
    for at in order {
        let email = &emails[at];
        let known = email.references.iter().rev().find_map(|id| by_id.get(id.as_str()).copied());
        let number = known.unwrap_or(threads.len());
        if known.is_none() {
            threads.push(Vec::new());
        }
        threads[number].push(at);
        for id in email.references.iter().chain([&email.id]) {
            by_id.entry(id.as_str()).or_insert(number);
        }
    }
    threads
}

/// The ID of each person's newest email, unless a later one of ours or of a teammate addresses them.
fn open_questions<'a>(emails: &'a [OldEmail], thread: &[usize]) -> BTreeMap<&'a String, &'a String> {
    let mut waiting: BTreeMap<&String, &String> = BTreeMap::new();
    for (number, email) in thread.iter().map(|at| &emails[*at]).enumerate() {
        match &email.direction {
            Direction::Incoming { recipients, .. } if number > 0 && !recipients.is_empty() => {
                waiting.retain(|author, _| !recipients.contains(*author));
            }
            Direction::Incoming { author, is_answered: false, .. } => {
                waiting.insert(author, &email.id);
            }
            Direction::Incoming { author, is_answered: true, .. } => {
                waiting.remove(author);
            }
            Direction::Sent { recipients } => waiting.retain(|author, _| !recipients.contains(*author)),
        }
    }
    waiting
}
