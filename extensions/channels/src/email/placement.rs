//! Chooses the session of an email, and pins that choice in the site's directory.
//! Invariant: an email joins the thread of the nearest email at this mailbox that it cites, whoever wrote it. Subjects
//! and numbers select nothing.

use super::closed_threads;
use super::contact::Contact;
use super::context::sent_text;
use super::delivery::message_cid;
use super::identity::short_hash;
use super::incoming::Incoming;
use super::reply_body::content_of;
use crate::admission::{unless_final, visitor_of};
use crate::inbound::propose;
use crate::{Account, Reference};
use bytes::Bytes;
use host::{Error, Host, Visitor};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::channel::InboundState;
use proto::model::directory::{DirectoryAnswer, DirectoryChange, DirectoryQuery, Pin, SenderQuota, Tree};
use proto::model::thread::{EmailAddress, EmailThread, NewThread, ThreadChange, ThreadOrigin};
use proto::peer::{ShardCall, ShardReply};
use sha2::{Digest, Sha256};

/// How many emails per hour bots answer for one sender. Further ones go to agents, which ends a loop with an
/// auto-responder.
pub(super) const EMAILS_PER_HOUR_MAX: u32 = 20;
/// How many emails per hour one sender can add to threads. Further ones are deferred.
const THREAD_EMAILS_PER_HOUR_MAX: u32 = 200;
/// How many merges in a row an email follows. It reopens the thread at which it stops.
pub(super) const MERGE_DEPTH_MAX: usize = 8;

/// The thread of each pin that was read.
pub(super) type Threads = Vec<Option<SessionId>>;

/// The pins that one delivery of an email has read in advance, because each read needs a quorum.
#[derive(Debug, Clone, Default)]
pub(super) struct KnownPins(Vec<(u128, Option<SessionId>)>);

impl KnownPins {
    /// `found` may be shorter than `hashes`, because the directory limits its answer.
    pub fn new(hashes: Vec<u128>, found: Threads) -> KnownPins {
        KnownPins(hashes.into_iter().zip(found).collect())
    }

    /// Asks the directory, unless all of these pins are known.
    pub async fn read(&self, host: &impl Host, account: &Account, hashes: Vec<u128>) -> Result<Threads, Error> {
        let find = |hash: &u128| self.0.iter().find(|known| known.0 == *hash).map(|known| known.1);
        let known: Option<Threads> = hashes.iter().map(find).collect();
        match known {
            Some(known) => Ok(known),
            None => read_pins(host, account, hashes).await,
        }
    }
}

/// A session that an email can go to.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub visitor: Visitor,
    /// What the session knows about the email.
    pub state: InboundState,
    pub is_thread: bool,
    pub is_pinned: bool,
}

impl Place {
    /// Whether the email is new, and its author answers a thread in which they take part, or their own session.
    pub fn continues_thread(&self, author: &str) -> bool {
        let thread = self.state.email.as_ref().and_then(|email| email.thread.as_ref());
        let is_known = match self.is_thread {
            true => {
                thread.is_some_and(|one| one.filtered.is_none() && one.participants.iter().any(|known| known == author))
            }
            false => self.state.is_linked && !self.state.is_erased,
        };
        is_known && self.state.earlier.is_none()
    }
}

/// An email's identity at a mailbox.
pub(super) struct Placement<'a> {
    account: &'a Account,
    /// The session of the email's author.
    sender: Place,
    cid: String,
    /// The pins of the email and of its Message-ID.
    pub pins: [u128; 2],
    pub known_pins: KnownPins,
    references: Vec<String>,
    raw: Bytes,
    /// When the mailbox received the email, in milliseconds since 1970. 0: unknown.
    received_ms: u64,
    /// Whether a reply to all would reach anyone besides the author.
    has_cc: bool,
}

impl<'a> Placement<'a> {
    pub fn new(account: &'a Account, author: &str, email: &Incoming, sender: Place) -> Placement<'a> {
        let pins = [email_pin(account, author, &email.id), message_pin(account, &email.id)];
        let references = email.envelope.headers.references.iter().rev().cloned().collect();
        let cid = message_cid(&email.id, 0);
        let own: Vec<&str> = email.mailboxes.iter().map(String::as_str).chain([account.get("address")]).collect();
        let has_cc = !email.envelope.recipients(author, &own).is_empty();
        Placement {
            account,
            sender,
            cid,
            pins,
            known_pins: KnownPins::default(),
            references,
            raw: email.raw.clone(),
            received_ms: email.arrived_ms(),
            has_cc,
        }
    }

    /// Whether the email is from before a restore, and was erased with its sender or its thread.
    pub async fn was_erased(&self, host: &impl Host, author: &str) -> Result<bool, Error> {
        let sender = self.sender.visitor.session;
        if self.is_erased(host, sender) || self.is_erased(host, SessionId(self.pins[0])) {
            return Ok(true);
        }
        let address = chat::identifier_hash(self.account.site, proto::model::directory::IdentifierKind::Email, author);
        if address.is_some_and(|hash| self.is_erased(host, super::erased_address_id(hash))) {
            return Ok(true);
        }
        if !host.takeover(sender).follows(self.received_ms) {
            return Ok(false);
        }
        let place = unless_final(self.locate(host, author).await)?;
        Ok(place.is_some_and(|place| self.is_erased(host, place.visitor.session)))
    }

    /// Whether the email is from before both a restore and the erasure that is listed under this ID.
    fn is_erased(&self, host: &impl Host, id: SessionId) -> bool {
        host.takeover(id).has_erased(self.received_ms)
    }

    /// The session that has the email, or else the one that it belongs in. It writes nothing.
    pub async fn locate(&self, host: &impl Host, author: &str) -> Result<Place, Error> {
        let (account, sender) = (self.account, &self.sender);
        if sender.state.earlier.is_some() || sender.state.is_erased {
            return Ok(Place { is_pinned: true, ..sender.clone() });
        }
        let ids = cited_ids(&self.references);
        let own_pins = [moved_email_pin(account, author, &self.cid), self.pins[0]];
        let found = self.known_pins.read(host, account, with_cited_pins(account, &own_pins, &ids)).await?;
        let (own, pinned) = split_cited_pins(found, own_pins.len());
        if let Some(session) = own.into_iter().flatten().next() {
            return self.pinned_place(host, session).await;
        }
        for (id, pin) in ids.iter().zip(pinned) {
            let session = match pin.or_else(|| session_in(id)) {
                Some(session) => session,
                // Emails from before version 5 have no pin.
                None if self.is_senders_email(host, id).await? => sender.visitor.session,
                None => continue,
            };
            if session == sender.visitor.session && sender.state.is_linked {
                // A sender's own session has no Cc, so such an email starts a thread.
                if self.has_cc && sender.state.has_open_threads {
                    continue;
                }
                return Ok(sender.clone());
            }
            if let Some(mut place) = self.thread_with(host, session, author).await? {
                for _ in 0..MERGE_DEPTH_MAX {
                    let Some(target) = place.state.email.as_ref().and_then(|email| email.merge_target) else { break };
                    let Some(next) = self.thread_with(host, target, author).await? else { break };
                    if Box::pin(self.is_rating(host, &place, author)).await? {
                        break;
                    }
                    place = next;
                }
                return Ok(place);
            }
        }
        let visitor = thread_visitor(account, self.pins[0]);
        let state = host.find_message(visitor.session, &self.cid).await?;
        Ok(Place { visitor, state, is_thread: true, is_pinned: false })
    }

    /// Whether the email answers this thread's rating request with a score, which only that thread can record.
    async fn is_rating(&self, host: &impl Host, place: &Place, author: &str) -> Result<bool, Error> {
        if !place.state.email.as_ref().is_some_and(|email| email.awaits_score && email.contact == author) {
            return Ok(false);
        }
        let session = place.visitor.session;
        let sent = sent_text(self.account, session, &[], self.account.get("address"));
        let raw = self.raw.clone();
        let id = self.cid.clone();
        let read = move || content_of(&raw, &id, session, &sent).is_ok_and(|body| chat::starts_with_score(&body.text));
        host.parse(read).await
    }

    /// Returns the session if it is a thread at this mailbox that the author can join.
    async fn thread_with(&self, host: &impl Host, session: SessionId, author: &str) -> Result<Option<Place>, Error> {
        let state = host.find_message(session, &self.cid).await?;
        let id = state.email.as_ref().filter(|email| email.site == self.account.site).and_then(|email| {
            let thread = email.thread.as_ref().filter(|thread| thread.filtered.is_none())?;
            let may_join = !closed_threads::excludes(&state, thread, author);
            (may_join && thread.mailbox == mailbox_of(self.account)).then_some(email.visitor)
        });
        let visitor = id.map(|id| Visitor { session, id, ..self.sender.visitor });
        Ok(visitor.map(|visitor| Place { visitor, state, is_thread: true, is_pinned: false }))
    }

    /// Stores the choice, unless another node was first. Returns the session that won, and whether the sender has
    /// written too often for bots. A new thread belongs to `customer`, or else to the sender.
    pub async fn pin(
        &self,
        host: &impl Host,
        place: Place,
        customer: Option<SessionId>,
    ) -> Result<(Place, bool), Error> {
        if place.is_pinned {
            return Ok((place, false));
        }
        let (sender, thread) = (self.sender.visitor.session, place.visitor.session);
        let known_parent = place.state.email.as_ref().and_then(|email| email.thread.as_ref()?.parent);
        let with_limit = |emails_per_hour_max| {
            let bytes_per_day_max = chat::limits::ATTACHMENT_DAY_BYTES_MAX;
            let quota = SenderQuota { sender, bytes: self.raw.len() as u64, emails_per_hour_max, bytes_per_day_max };
            let (parent, quota) =
                place.is_thread.then_some((known_parent.or(customer).unwrap_or(sender), quota)).unzip();
            Pin { email: self.pins[0], message_id: Some(self.pins[1]), thread, parent, quota }
        };
        let is_over_limit = match put_pin(host, self.account, with_limit(EMAILS_PER_HOUR_MAX)).await {
            Err(error) if error.status == 429 => {
                put_pin(host, self.account, with_limit(THREAD_EMAILS_PER_HOUR_MAX)).await.map(|()| true)?
            }
            result => result.map(|()| false)?,
        };
        match read_pins(host, self.account, vec![self.pins[0]]).await?.pop().flatten() {
            Some(winner) if winner != thread => Ok((self.pinned_place(host, winner).await?, is_over_limit)),
            _ => Ok((place, is_over_limit)),
        }
    }

    async fn pinned_place(&self, host: &impl Host, session: SessionId) -> Result<Place, Error> {
        if session == self.sender.visitor.session {
            return Ok(Place { is_pinned: true, ..self.sender.clone() });
        }
        let (own, mut state) =
            (thread_visitor(self.account, self.pins[0]), host.find_message(session, &self.cid).await?);
        if session != own.session && state.earlier.is_none() {
            // A restore or an import can leave a pin without a thread to continue. The email then starts its own, and
            // stays there.
            let own_state = host.find_message(own.session, &self.cid).await?;
            let is_missing = state.email.is_none() && !state.is_thread_erased && !self.is_erased(host, session);
            if own_state.earlier.is_some() || is_missing {
                return Ok(Place { visitor: own, state: own_state, is_thread: true, is_pinned: true });
            }
        }
        state.is_erased |= state.email.is_none() && session != own.session;
        let id = state.email.as_ref().map_or(own.id, |email| email.visitor);
        Ok(Place { visitor: Visitor { session, id, ..own }, state, is_thread: true, is_pinned: true })
    }

    /// Links a new thread to the sender's session whose email it answers, but which it cannot join.
    /// Returns whether there is one.
    pub async fn link_to_cited(&self, host: &impl Host, place: &Place) -> Result<bool, Error> {
        let Visitor { site, session, .. } = place.visitor;
        let is_new = place.is_thread && place.state.head == 0;
        let Some(original) = self.references.iter().find_map(|id| session_in(id)).filter(|_| is_new) else {
            return Ok(false);
        };
        let Some(cited) = host.find_message(original, "").await?.email.filter(|email| email.site == site) else {
            return Ok(false);
        };
        let is_senders_session = cited.thread.is_none() && cited.account == self.account.name;
        if !is_senders_session && !closed_threads::links_strangers(&place.state) {
            return Ok(false);
        }
        let change =
            Box::new(ThreadChange::Link(ThreadOrigin { original, is_side: cited.is_side, owner: cited.owner }));
        propose(host, session, Command::Thread { session, site, change }).await.map(|_| true)
    }

    async fn is_senders_email(&self, host: &impl Host, id: &str) -> Result<bool, Error> {
        let Place { visitor, state, .. } = &self.sender;
        Ok(state.is_linked && host.find_message(visitor.session, &message_cid(id, 0)).await?.earlier.is_some())
    }
}

/// Creates a thread for an email that an agent writes first. The same `key` gives the same thread. Its parent must
/// exist: by default, that is the session of `to`.
/// # Errors
/// The recipient is being erased, or a shard has no leader.
pub async fn start_thread(
    host: &impl Host,
    account: &Account,
    (to, subject): (&str, &str),
    key: &str,
    parent: Option<SessionId>,
) -> Result<SessionId, Error> {
    let email = pin_of(account, "new", &format!("{to}\n{key}"));
    let (visitor, parent) = (thread_visitor(account, email), parent.or_else(|| Some(visitor_of(account, to).session)));
    put_pin(host, account, Pin { email, message_id: Some(email), thread: visitor.session, parent, quota: None })
        .await?;
    let contact = Contact { address: to.to_owned(), name: String::new() };
    match open_thread(host, account, (visitor, parent, email), (contact, subject)).await? {
        true => Ok(visitor.session),
        false => Err(Error::new(409, "the recipient was erased: send the request again with a new key")),
    }
}

/// Makes a new thread a side conversation of `original`.
/// # Errors
/// The shard has no leader.
pub async fn mark_as_side(
    host: &impl Host,
    site: SiteId,
    session: SessionId,
    original: SessionId,
) -> Result<(), Error> {
    let change = Box::new(ThreadChange::Link(ThreadOrigin { original, is_side: true, owner: None }));
    propose(host, session, Command::Thread { session, site, change }).await?;
    Ok(())
}

/// Creates a thread if it does not exist. Returns false if it was erased.
pub(super) async fn open_thread(
    host: &impl Host,
    account: &Account,
    (Visitor { site, session, id, .. }, parent, pin): (Visitor, Option<SessionId>, u128),
    (Contact { address, name }, subject): (Contact, &str),
) -> Result<bool, Error> {
    let (mailbox, contact, subject) = (mailbox_of(account), EmailAddress { address, name }, subject.to_owned());
    let new = NewThread { visitor: id, account: account.name.clone(), mailbox, parent, pin, contact, subject };
    match propose(host, session, Command::Thread { session, site, change: Box::new(ThreadChange::Open(new)) }).await {
        Err(error) if error.status == 403 => Ok(false),
        result => result.map(|_| true),
    }
}

/// Whether the thread exists and is linked to this account, so that [`open_thread`] would change nothing.
pub(super) async fn is_thread_open(host: &impl Host, account: &Account, thread: Visitor) -> Result<bool, Error> {
    let Some(known) = host.find_message(thread.session, "").await?.email else { return Ok(false) };
    Ok(known.thread.is_some()
        && known.site == thread.site
        && known.visitor == thread.id
        && known.account == account.name)
}

/// Links a thread whose pin is older than its session. A restore removes the link of a missing thread, but not its pin.
pub(super) async fn relink(
    host: &impl Host,
    account: &Account,
    thread: SessionId,
    parent: Option<SessionId>,
    is_filtered: bool,
) -> Result<(), Error> {
    // Otherwise each retry of a delivery would add a pin.
    if parent.is_none() || tree_of(host, account.site, thread).await?.is_some_and(|tree| tree.thread_of.is_some()) {
        return Ok(());
    }
    let email = pin_of(account, "link", &format!("{thread} {}", host.now_ms()));
    put_pin(host, account, Pin { email, message_id: (!is_filtered).then_some(email), thread, parent, quota: None })
        .await
}

/// The IDs to add to the cluster's erasure list with a thread, so that a restore brings back none of its emails. They
/// are the pins of those emails, which depend neither on the archive nor on what an email refers to. A thread remembers
/// only its newest pins, so a long one also lists its participants. The parent's own session is listed anyway.
pub fn erased_thread_ids(account: Option<&Account>, thread: &EmailThread) -> Vec<SessionId> {
    let is_parent = |address: &str| account.is_some_and(|one| Some(visitor_of(one, address).session) == thread.parent);
    let others = thread.participants.iter().filter(|address| !is_parent(address.as_str()));
    let mut ids: Vec<SessionId> = others.map(|address| participant_id(&thread.mailbox, address)).collect();
    if ids.is_empty() {
        return ids;
    }
    if thread.pins.len() < chat::limits::THREAD_PINS_MAX {
        ids.clear();
    }
    ids.extend(thread.pins.iter().copied().map(SessionId));
    ids
}

/// Whether an email is from before a restore, and may have been erased although the erasure list does not name it.
pub(super) fn may_be_erased(host: &impl Host, account: &Account, author: &str, received_ms: u64) -> bool {
    let takeover = host.takeover(participant_id(&mailbox_of(account), author));
    takeover.has_erased(received_ms) || takeover.may_lack_erasure(received_ms)
}

/// No session has this ID. It is stored, so it must never change.
pub(super) fn participant_id(mailbox: &str, address: &str) -> SessionId {
    SessionId(short_hash(format!("participant\n{mailbox}\n{address}").as_bytes()))
}

/// A hash that identifies something at a mailbox. It is stored, so it must never change.
pub(super) fn pin_of(account: &Account, purpose: &str, text: &str) -> u128 {
    let hash = Sha256::digest(format!("{purpose}\n{}\n{text}", mailbox_of(account)));
    u128::from_be_bytes(hash[..16].try_into().expect("a SHA-256 hash has 32 bytes"))
}

/// The pin of an author's email, under which an erasure lists it.
pub fn email_pin(account: &Account, author: &str, message_id: &str) -> u128 {
    pin_of(account, "email", &format!("{author}\n{message_id}"))
}

/// The pin of an author's email that was imported without a mailbox. Every mailbox of the site looks it up. It is
/// stored, so it must never change.
pub fn import_pin(author: &str, message_id: &str) -> u128 {
    short_hash(format!("imported\n{author}\n{message_id}").as_bytes())
}

/// The pin by which replies to the email with this Message-ID find its thread.
pub fn message_pin(account: &Account, message_id: &str) -> u128 {
    pin_of(account, "id", message_id)
}

/// The pin by which a repeated delivery finds an email that was moved to a new ticket. `cid` is that of its first message.
pub(super) fn moved_email_pin(account: &Account, author: &str, cid: &str) -> u128 {
    pin_of(account, "moved email", &format!("{author}\n{cid}"))
}

/// Takes the place of the [`message_pin`] of an email that was moved to a new ticket, because a pin never changes.
pub(super) fn moved_id_pin(account: &Account, message_id: &str) -> u128 {
    pin_of(account, "moved id", message_id)
}

/// The pin of an email from the Sent folder.
pub(super) fn sent_pin(account: &Account, message_id: &str) -> u128 {
    pin_of(account, "sent", message_id)
}

/// The visitor of the thread that begins with this pin. No address has a space.
pub(super) fn thread_visitor(account: &Account, pin: u128) -> Visitor {
    visitor_of(account, &format!("thread {pin:x}"))
}

/// # Errors
/// All are temporary.
pub(super) async fn put_pin(host: &impl Host, account: &Account, pin: Pin) -> Result<(), Error> {
    put_site_pin(host, account.site, pin).await
}

pub(super) async fn put_site_pin(host: &impl Host, site: SiteId, pin: Pin) -> Result<(), Error> {
    let change = Box::new(DirectoryChange::Pin(pin));
    let pinned = host.call(Target::Desk(site), ShardCall::Propose(Command::Directory { site, change })).await;
    pinned.map(drop).map_err(|error| match error.status {
        _ if error.is_temporary() => error,
        409 => {
            let kind = Some("urn:everdesk:problem:erasing".to_owned());
            Error { kind, ..Error::new(503, "the customer is being erased: try again") }
        }
        _ => Error::new(429, "the sender has sent too many emails: try again later"),
    })
}

pub(super) async fn read_pins(
    host: &impl Host,
    account: &Account,
    hashes: Vec<u128>,
) -> Result<Vec<Option<SessionId>>, Error> {
    read_site_pins(host, account.site, hashes).await
}

/// Reads an email's `own` pins, and the thread of each Message-ID that it cites.
pub(super) async fn read_cited_pins(
    host: &impl Host,
    account: &Account,
    own: &[u128],
    cited: &[&String],
) -> Result<(Threads, Threads), Error> {
    let found = read_pins(host, account, with_cited_pins(account, own, cited)).await?;
    Ok(split_cited_pins(found, own.len()))
}

/// The pins that [`Placement::locate`] reads for this email.
pub(super) fn locating_pins(account: &Account, author: &str, email: &Incoming) -> Vec<u128> {
    let own = [moved_email_pin(account, author, &message_cid(&email.id, 0)), email_pin(account, author, &email.id)];
    with_cited_pins(account, &own, &cited_ids(&email.envelope.headers.references))
}

/// An import pins the exported session in place of the Message-IDs that name it.
fn cited_ids(references: &[String]) -> Vec<String> {
    let exported = references.iter().filter_map(|id| Some(session_in(id)?.to_string()));
    references.iter().cloned().chain(exported).collect()
}

fn with_cited_pins(account: &Account, own: &[u128], cited: &[impl AsRef<str>]) -> Vec<u128> {
    let mut hashes = own.to_vec();
    for id in cited {
        hashes.extend([moved_id_pin(account, id.as_ref()), message_pin(account, id.as_ref())]);
    }
    hashes
}

/// Splits the answer to [`with_cited_pins`] into the own pins, and the thread of each cited ID.
fn split_cited_pins(mut found: Threads, own_count: usize) -> (Threads, Threads) {
    let pairs = found.split_off(own_count.min(found.len()));
    (found, pairs.chunks(2).map(|pair| pair.iter().find_map(|pin| *pin)).collect())
}

pub(super) async fn read_site_pins(
    host: &impl Host,
    site: SiteId,
    hashes: Vec<u128>,
) -> Result<Vec<Option<SessionId>>, Error> {
    let query = DirectoryQuery::Pins(hashes);
    match host.call(Target::Desk(site), ShardCall::Directory { site, query }).await? {
        ShardReply::Directory(DirectoryAnswer::Pins(found)) => Ok(found),
        _ => Err(Error::new(500, "the shard returned an unexpected reply")),
    }
}

async fn tree_of(host: &impl Host, site: SiteId, session: SessionId) -> Result<Option<Tree>, Error> {
    let query = DirectoryQuery::Trees(vec![session]);
    Ok(match host.call(Target::Desk(site), ShardCall::Directory { site, query }).await? {
        ShardReply::Directory(DirectoryAnswer::Trees(mut trees)) => trees.pop(),
        _ => None,
    })
}

pub(super) fn mailbox_of(account: &Account) -> String {
    account.get("address").to_ascii_lowercase()
}

/// The session that one of our own Message-IDs names.
pub(super) fn session_in(message_id: &str) -> Option<SessionId> {
    Reference::parse(message_id.split('@').next()?.rsplit_once('.')?.0)?.session
}
