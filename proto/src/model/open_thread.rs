//! What a thread that anyone can join knows about its people, and about the emails that were moved out of it. All of
//! this is format version 7.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::SessionId;
use crate::model::thread::{EmailHeaders, Verification};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct OpenThread {
    /// The people whom a received email brought in, each with the seq of that email. The first email brings in nobody.
    pub newcomers: Vec<(String, u64)>,
    /// The other addresses of the customer that are on this thread, as of its newest email or reply.
    pub linked: Vec<String>,
    /// The teammates who have written in this thread, unless they are its customer or their newest email failed DMARC.
    pub teammates: Vec<String>,
    /// The sender of the email that a teammate has forwarded, until an agent chooses the customer.
    pub offered_customer: Option<String>,
    /// The newest emails that were moved to tickets of their own.
    pub moved: Vec<MovedEmail>,
    /// The newest addresses that a new address or a new customer has replaced, oldest first.
    pub replaced: Vec<ReplacedAddress>,
    /// Whether the customer's address was removed from their user. It gets no email until it returns or writes.
    pub is_address_removed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct ReplacedAddress {
    pub address: String,
    /// The newest seq at the time. An email up to it may still bounce, and is then not resent to this address.
    pub upto: u64,
    /// The seqs of the emails to this address that had failed by then, until they are resent.
    pub failed: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct MovedEmail {
    /// The seqs of its first and last message.
    pub of: u64,
    pub last: u64,
    /// The thread that has it now.
    pub to: SessionId,
}

/// Says who someone is, which only a node can find out. It precedes the email that it is about.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum PeopleChange {
    /// Replaces [`OpenThread::linked`].
    Linked(Vec<String>),
    /// Whether the next email from this address is from our side.
    Teammate { address: String, is_teammate: bool },
    /// Sets [`OpenThread::offered_customer`] in a thread without messages.
    OfferCustomer(String),
}

impl OpenThread {
    /// Whether this received email is from our side. A reply answers it only if an agent chooses it.
    pub fn is_from_teammate(&self, email: &EmailHeaders) -> bool {
        email.verification != Verification::Failed && self.teammates.contains(&email.author)
    }

    /// The customer's addresses that the failed email at `seq` has had, oldest first.
    pub fn former_addresses_of(&self, seq: u64) -> Vec<String> {
        self.replaced.iter().filter(|one| one.failed.contains(&seq)).map(|one| one.address.clone()).collect()
    }

    /// Whether the email at `seq` is the first that this address was on.
    pub fn is_new_at(&self, address: &str, seq: u64) -> bool {
        self.newcomers.iter().any(|(known, first_seq)| known == address && *first_seq == seq)
    }
}
