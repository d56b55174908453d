//! Finds out whether an email's author is the customer at another address or a teammate, and records it in the thread.
//! Invariant: a teammate's email is from our side, unless they are the thread's customer. The site's other mailboxes
//! count as teammates. An email that failed DMARC is from neither.

use super::contact::{Contact, forwarded_sender};
use super::echo::has_newer_email;
use super::incoming::Incoming;
use super::intake::sender_of;
use super::placement::{Place, open_thread, relink};
use super::reply_address::is_same_mailbox;
use super::reply_body::Content;
use crate::Account;
use crate::admission::visitor_of;
use crate::customer::trees;
use crate::inbound::{self, propose};
use host::{Error, Host};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Event};
use proto::model::directory::IdentifierKind;
use proto::model::open_thread::PeopleChange;
use proto::model::thread::{EmailHeaders, EmailState, ThreadChange, Verification};
use std::collections::BTreeSet;

/// What an email is to its thread.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Role {
    Ordinary,
    /// From our side, with the people whose wait it ends.
    Teammate(Vec<String>),
    /// A teammate's forward, which begins a thread.
    Forward,
}

/// Whose ticket an email begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Customer {
    /// The author's. This is also the result for an email that begins none.
    Author,
    /// A teammate has written to this person.
    Recipient(Contact),
    /// A teammate has forwarded this sender's email, and is the customer until an agent chooses.
    Offered(String),
}

/// An email that is about to be stored in its thread.
pub(super) struct NewEmail<'a> {
    pub email: &'a Incoming,
    /// With the author and the verification.
    pub headers: &'a EmailHeaders,
    pub customer: Customer,
    /// The latest events of the thread.
    pub events: &'a [Event],
}

impl Incoming {
    /// Whether this author wrote it by hand and from their own address, and DMARC does not deny that. An
    /// agent's release vouches for what a program sent from another of our mailboxes.
    pub(super) fn is_personally_from(&self, account: &Account, author: &str) -> bool {
        (self.automatic.is_none() || self.is_released && self.is_other_mailbox(account, author))
            && self.from.as_deref() == Some(author)
            && self.verify(author, account.get("trusted_authserv")) != Verification::Failed
    }

    /// The addresses in To and Cc, without our mailboxes and the sender.
    pub(super) fn other_recipients(&self, account: &Account) -> Vec<String> {
        let all = self.envelope.headers.to.iter().chain(&self.envelope.headers.cc).map(|one| &one.address);
        let is_other = |one: &&String| !self.is_mailbox(account, one) && self.from.as_ref() != Some(*one);
        all.filter(is_other).filter(|one| super::headers::address(one).is_some()).cloned().collect()
    }

    /// Whether this is the address of one of the site's mailboxes, other than the one that received the email.
    pub(super) fn is_other_mailbox(&self, account: &Account, address: &str) -> bool {
        !account.get("address").eq_ignore_ascii_case(address)
            && self.mailboxes.iter().any(|own| own.eq_ignore_ascii_case(address))
    }

    fn is_mailbox(&self, account: &Account, address: &str) -> bool {
        let mut own = self.mailboxes.iter().map(String::as_str).chain([account.get("address")]);
        own.any(|own| is_same_mailbox(own, address))
    }
}

impl Customer {
    /// Chooses the first outside recipient of a teammate's email, or else the sender whom it forwards.
    /// # Errors
    /// The site's desk is not available.
    pub(super) async fn choose(
        host: &impl Host,
        account: &Account,
        place: &Place,
        author: &str,
        email: &Incoming,
        content: &Content,
    ) -> Result<Customer, Error> {
        let state = &place.state;
        if !place.is_thread || !state.has_open_threads || state.is_erased || state.head > 0 {
            return Ok(Customer::Author);
        }
        let own: Vec<&str> = email.mailboxes.iter().map(String::as_str).chain([account.get("address")]).collect();
        let recipients = email.envelope.recipients(author, &own);
        let text = format!("{}{}", content.text, content.remarks());
        let forwarded = forwarded_sender(&text, [account.get("address"), author]).map(|sender| sender.address);
        let forwarded = forwarded.filter(|address| !email.is_mailbox(account, address));
        if recipients.is_empty() && forwarded.is_none() {
            return Ok(Customer::Author);
        }
        let Some(team) = team_of(host, account, email, author).await? else { return Ok(Customer::Author) };
        let Some(address) = recipients.into_iter().find(|address| !team.contains(address)) else {
            return Ok(forwarded.map_or(Customer::Author, Customer::Offered));
        };
        let name = email.envelope.headers.addresses().find(|one| one.address == address).map(|one| one.name.clone());
        Ok(Customer::Recipient(Contact { address, name: name.unwrap_or_default() }))
    }

    /// The session of a customer who is not the author.
    pub(super) fn session(&self, account: &Account) -> Option<SessionId> {
        let Customer::Recipient(contact) = self else { return None };
        Some(visitor_of(account, &contact.address).session)
    }

    /// Creates the thread for a customer who is not the author, and reads `place` again. It is safe to repeat.
    /// # Errors
    /// A shard has no leader.
    pub(super) async fn open(
        &self,
        host: &impl Host,
        account: &Account,
        place: &mut Place,
        subject: &str,
        pin: u128,
        cid: &str,
    ) -> Result<(), Error> {
        let Customer::Recipient(contact) = self else { return Ok(()) };
        if !place.is_thread || place.state.is_erased || place.state.email.is_some() {
            return Ok(());
        }
        let parent = visitor_of(account, &contact.address).session;
        if !host.find_message(parent, "").await?.is_linked {
            inbound::open(host, account, &sender_of(contact.clone())).await?;
        }
        let session = place.visitor.session;
        if open_thread(host, account, (place.visitor, Some(parent), pin), (contact.clone(), subject)).await? {
            if place.is_pinned {
                relink(host, account, session, Some(parent), false).await?;
            }
            place.state = host.find_message(session, cid).await?;
        }
        Ok(())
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
        let Customer::Offered(customer) = new.customer else { return Ok(Role::Ordinary) };
        change_people(host, site, session, PeopleChange::OfferCustomer(customer)).await?;
        return Ok(Role::Forward);
    };
    let mut recipients = new.email.other_recipients(account);
    let named = [recipients.as_slice(), std::slice::from_ref(author)].concat();
    let mut linked = linked_among(host, session, state, named).await?;
    linked.retain(|address| address != author || new.headers.verification != Verification::Failed);
    let is_customer = |address: &String| {
        *address == state.contact || linked.contains(address) || state.former_addresses.contains(address)
    };
    let team = if is_customer(author) { None } else { team_of(host, account, new.email, author).await? };
    let is_teammate = team.is_some();
    let role = team.map_or(Role::Ordinary, |team| {
        recipients.retain(|address| is_customer(address) || !team.contains(address));
        recipients.retain(|address| !has_newer_email(new.events, address, new.email));
        Role::Teammate(recipients)
    });
    store_linked(host, session, state, linked).await?;
    if is_teammate != state.open.teammates.contains(author) {
        change_people(host, site, session, PeopleChange::Teammate { address: author.clone(), is_teammate }).await?;
    }
    Ok(role)
}

/// The addresses of all teammates, if our side wrote the email. It reads from the site's desk, so ask it last.
async fn team_of(
    host: &impl Host,
    account: &Account,
    email: &Incoming,
    author: &str,
) -> Result<Option<BTreeSet<String>>, Error> {
    if !email.is_personally_from(account, author) {
        return Ok(None);
    }
    let team = host.teammate_addresses(account.site).await?;
    Ok((team.contains(author) || email.is_other_mailbox(account, author)).then_some(team))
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
