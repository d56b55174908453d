//! Finds out whether an email's author is the customer at another address or a teammate, and records it in the thread.
//! Invariant: an email that failed DMARC is from neither.

use super::contact::forwarded_sender;
use super::echo::has_newer_email;
use super::incoming::Incoming;
use super::placement::Place;
use super::reply_address::is_same_mailbox;
use super::reply_body::Content;
use crate::Account;
use crate::customer::trees;
use crate::inbound::propose;
use host::{Error, Host};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Event};
use proto::model::directory::IdentifierKind;
use proto::model::open_thread::PeopleChange;
use proto::model::thread::{EmailHeaders, EmailState, ThreadChange, Verification};

/// What an email is to its thread.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Role {
    Ordinary,
    /// A teammate's answer, with the people whose wait it ends.
    Answer(Vec<String>),
    /// A teammate's forward, which begins a thread.
    Forward,
}

/// An email that is about to be stored in its thread.
pub(super) struct NewEmail<'a> {
    pub email: &'a Incoming,
    /// With the author and the verification.
    pub headers: &'a EmailHeaders,
    pub content: &'a Content,
    /// The latest events of the thread.
    pub events: &'a [Event],
}

impl Incoming {
    /// Whether this author wrote it by hand and from their own address, and DMARC does not deny that.
    pub(super) fn is_personally_from(&self, account: &Account, author: &str) -> bool {
        self.automatic.is_none()
            && self.from.as_deref() == Some(author)
            && self.verify(author, account.get("trusted_authserv")) != Verification::Failed
    }

    /// The addresses in To and Cc, without our mailboxes and the sender.
    pub(super) fn other_recipients(&self, account: &Account) -> Vec<String> {
        let all = self.envelope.headers.to.iter().chain(&self.envelope.headers.cc).map(|one| &one.address);
        let is_other = |one: &&String| !self.is_mailbox(account, one) && self.from.as_ref() != Some(*one);
        all.filter(is_other).filter(|one| super::headers::address(one).is_some()).cloned().collect()
    }

    fn is_mailbox(&self, account: &Account, address: &str) -> bool {
        let mut own = self.mailboxes.iter().map(String::as_str).chain([account.get("address")]);
        own.any(|own| is_same_mailbox(own, address))
    }
}

/// Records what the thread must know before it stores the email. It is safe to repeat.
/// # Errors
/// A shard has no leader.
pub(super) async fn recognize(
    host: &impl Host,
    account: &Account,
    place: &Place,
    new: NewEmail<'_>,
) -> Result<Role, Error> {
    if !place.is_thread || !place.state.has_open_threads {
        return Ok(Role::Ordinary);
    }
    let site = account.site;
    let session = place.visitor.session;
    let author = &new.headers.author;
    let Some(state) = place.state.email.as_deref().filter(|known| place.state.head > 0 || known.contact != *author)
    else {
        let Some(customer) = forwarded_customer(account, &new) else { return Ok(Role::Ordinary) };
        if !is_from_teammate(host, account, new.email, author).await? {
            return Ok(Role::Ordinary);
        }
        change_people(host, site, session, PeopleChange::OfferCustomer(customer)).await?;
        return Ok(Role::Forward);
    };
    let mut recipients = new.email.other_recipients(account);
    let named = [recipients.as_slice(), std::slice::from_ref(author)].concat();
    let mut linked = linked_among(host, session, state, named).await?;
    linked.retain(|address| address != author || new.headers.verification != Verification::Failed);
    let is_customer = *author == state.contact || linked.contains(author) || state.former_addresses.contains(author);
    let is_answer = !is_customer
        && recipients.iter().any(|address| participants(state).contains(address) || linked.contains(address))
        && is_from_teammate(host, account, new.email, author).await?;
    store_linked(host, session, state, linked).await?;
    if is_answer != state.open.teammates.contains(author) {
        change_people(host, site, session, PeopleChange::Teammate { address: author.clone(), is_answer }).await?;
    }
    if !is_answer {
        return Ok(Role::Ordinary);
    }
    recipients.retain(|address| !has_newer_email(new.events, address, new.email));
    Ok(Role::Answer(recipients))
}

/// It reads from the site's desk, so ask it last.
async fn is_from_teammate(host: &impl Host, account: &Account, email: &Incoming, author: &str) -> Result<bool, Error> {
    Ok(email.is_personally_from(account, author) && host.teammate_addresses(account.site).await?.contains(author))
}

/// The participants of a thread who are its customer at another address.
/// # Errors
/// The site's directory is not available.
pub async fn linked_addresses(host: &impl Host, session: SessionId, state: &EmailState) -> Result<Vec<String>, Error> {
    linked_among(host, session, state, Vec::new()).await
}

/// Lets the thread know the customer's addresses, so that a reply to one of them answers the customer. It needs
/// `Feature::OpenThreads`.
/// # Errors
/// A shard has no leader.
pub async fn refresh_linked(host: &impl Host, session: SessionId, state: &EmailState) -> Result<(), Error> {
    let linked = linked_addresses(host, session, state).await?;
    store_linked(host, session, state, linked).await
}

/// Like [`linked_addresses`], and also among the `addresses` that a new email adds.
async fn linked_among(
    host: &impl Host,
    session: SessionId,
    state: &EmailState,
    mut addresses: Vec<String>,
) -> Result<Vec<String>, Error> {
    let site = state.site;
    addresses.extend_from_slice(participants(state));
    // The contact of a side conversation is not the customer.
    addresses.retain(|one| !state.is_side && *one != state.contact && !state.former_addresses.contains(one));
    addresses.sort();
    addresses.dedup();
    if addresses.is_empty() {
        return Ok(addresses);
    }
    let mut own = Vec::new();
    let found = trees(host, site, vec![session]).await?;
    for member in found.iter().flat_map(|tree| &tree.members) {
        own.extend(member.identifiers.list.iter().filter(|one| one.is_trusted).map(|one| one.hash));
    }
    addresses.retain(|address| {
        chat::identifier_hash(site, IdentifierKind::Email, address).is_some_and(|hash| own.contains(&hash))
    });
    Ok(addresses)
}

async fn store_linked(
    host: &impl Host,
    session: SessionId,
    state: &EmailState,
    linked: Vec<String>,
) -> Result<(), Error> {
    if linked == state.open.linked {
        return Ok(());
    }
    change_people(host, state.site, session, PeopleChange::Linked(linked)).await
}

async fn change_people(host: &impl Host, site: SiteId, session: SessionId, change: PeopleChange) -> Result<(), Error> {
    let change = Box::new(ThreadChange::People(change));
    propose(host, session, Command::Thread { session, site, change }).await.map(drop)
}

fn participants(state: &EmailState) -> &[String] {
    state.thread.as_ref().map_or(&[], |thread| &thread.participants)
}

fn forwarded_customer(account: &Account, new: &NewEmail<'_>) -> Option<String> {
    let text = format!("{}{}", new.content.text, new.content.remarks());
    let sender = forwarded_sender(&text, [account.get("address"), new.headers.author.as_str()])?;
    Some(sender.address).filter(|address| !new.email.is_mailbox(account, address))
}
