//! A plain model of the rules about people, threads and sending.
//! Invariant: it uses no product code. Where the design leaves a choice, it says `Maybe` and accepts either result.

mod customers;
mod record;
mod replies;
mod threads;

pub use customers::Customer;
pub use record::{Details, Facts};
pub use replies::ReplyState;
pub use threads::{Coverage, Received};

use customers::Links;
use record::{Claim, Record};
use std::collections::{BTreeMap, BTreeSet};
use threads::Thread;

pub type Address = &'static str;

pub const ADDRESSES: [Address; 4] = ["ada@home.example", "bob@home.example", "ada@work.example", "eve@else.example"];

/// A record of a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Id {
    /// The anonymous chats are numbered as they begin.
    Chat(u8),
    User(u8),
    Sender(Address),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Certainty {
    No,
    Maybe,
    Yes,
}

#[derive(Default)]
pub struct Model {
    pub records: BTreeMap<Id, Record>,
    pub unsubscribed: BTreeSet<Address>,
    links: Links,
    /// Each thread, with the address that began it.
    threads: BTreeMap<Thread, Address>,
    received: Vec<Received>,
    /// Whether a change may not have reached every shard yet.
    is_changing: bool,
    /// The claims that a shard may still act on for that reason.
    former_claims: Vec<(Id, Claim)>,
    /// Counts the changes.
    clock: u64,
}

impl Model {
    /// Changes a record, and creates it if necessary. `change` also gets the time.
    pub fn update(&mut self, id: Id, change: impl FnOnce(&mut Record, u64)) {
        self.clock += 1;
        self.is_changing = true;
        let record = self.records.entry(id).or_default();
        self.former_claims.extend(record.claims().map(|claim| (id, claim)));
        let typed = record.typed();
        change(record, self.clock);
        if record.typed() != typed {
            record.typed_at = self.clock;
        }
        self.mark_contested();
    }

    /// The chats from which this user has signed in.
    pub fn chats_of(&self, user: Id) -> Vec<Id> {
        self.records.iter().filter(|(_, record)| record.user == Some(user)).map(|(id, _)| *id).collect()
    }

    /// The record in which this one's visitor continues.
    pub fn continuation(&self, id: Id) -> Id {
        self.records[&id].user.unwrap_or(id)
    }

    fn record(&mut self, id: Id) -> &mut Record {
        self.records.get_mut(&id).unwrap()
    }
}
