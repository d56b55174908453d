//! Plays the leaders that send chats' emails, and the routes behind those emails' links and bounces.

use crate::actions::Server;
use crate::model::{ADDRESSES, Address, Id};
use crate::shards::COUNT;
use crate::site::{SITE, Site};
use channels::testing::ready;
use chat::limits::{EMAIL_SECRET_BYTES, LEASE_MS};
use chat::{ChannelTask, EmailKey, OutgoingStep, OutgoingWork, Reply, identifier_hash};
use host::Host;
use proto::ids::SessionId;
use proto::log::command::{Command, Event, EventBody, Party, SecretBytes, Target};
use proto::model::channel::{DeliveryState, FailureReason};
use proto::model::directory::IdentifierKind;
use proto::model::email::{BouncedEmail, EmailChange, EmailRules};
use proto::model::outbox::{OutboxChange, Outcome, Outgoing, Purpose, Seal};
use std::collections::BTreeMap;

/// After this time, every waiting or deferred email is due, and no lease is left.
pub const PAUSE_MS: u64 = 120_000;
/// A leader that needs more steps without an email is stuck.
const STEPS_MAX: usize = 200;

/// An email that reached the mail server, or was withheld.
#[derive(Debug, Clone)]
pub struct Email {
    pub session: SessionId,
    pub to: Address,
    pub is_confirmation: bool,
    pub is_withheld: bool,
    /// The seq in its Message-ID.
    pub first: u64,
    /// The seqs of the replies that it has, or that wait for this confirmation.
    pub replies: Vec<u64>,
    /// Signs its links.
    pub key: EmailKey,
}

impl Site {
    /// Works on the due emails until one has an outcome. Returns `None` if none is due.
    pub fn send_next(&self, server: Server) -> Option<Email> {
        let rules = EmailRules { on: true, since_ms: 1, missed_after_s: 30, ..EmailRules::default() };
        let sites = BTreeMap::from([(SITE, rules.clone())]);
        for _ in 0..STEPS_MAX {
            let now_ms = self.shards.now_ms();
            let due = |at| self.shards.read_in(at, |shard, _| Ok(shard.email_tasks(&sites, now_ms).into_iter().next()));
            let (session, ChannelTask::Email { number }) = (0..COUNT).find_map(due)? else { panic!("not an email") };
            let target = Target::Session(session);
            let work = self.shards.read(target, |shard, rows| shard.outgoing_work(rows, session, number)).unwrap();
            match work.next_step(&rules, now_ms, 0) {
                OutgoingStep::Record(outcome) => self.record(session, &work, outcome),
                OutgoingStep::SealIfAbsent | OutgoingStep::Seal => self.seal(session, &work, rules.since_ms),
                OutgoingStep::Send => {
                    if let Some(email) = self.attempt(session, &work, server) {
                        return Some(email);
                    }
                }
                other => panic!("{other:?} for {work:?}"),
            }
        }
        panic!("an email stays due");
    }

    /// An email about the unread replies between these seqs.
    pub fn compose(&self, session: SessionId, to: &str, is_confirmation: bool, (first, upto): (u64, u64)) -> Email {
        let events = self.shards.events(session);
        let is_answer = |event: &&Event| event.body.message_author() == Some(Party::Visitor);
        let answered = events.iter().rfind(is_answer).map_or(0, |event| event.seq);
        let read = self.view_of(session).visitor_cursor.read.max(answered);
        let replies = events.iter().filter(|event| matches!(event.body.message_author(), Some(Party::Agent(_))));
        let replies =
            replies.map(|event| event.seq).filter(|seq| *seq > read && (first..=upto).contains(seq)).collect();
        let preferences =
            self.shards.read(Target::Session(session), |shard, rows| shard.email_preferences(rows, session));
        let to = ADDRESSES.into_iter().find(|known| *known == to).expect("the recipient is one of the addresses");
        Email { session, to, is_confirmation, is_withheld: false, first, replies, key: preferences.key.unwrap() }
    }

    /// A key that no other email has.
    pub fn new_secret(&self) -> SecretBytes {
        SecretBytes(self.marker().bytes().rev().cycle().take(EMAIL_SECRET_BYTES).collect())
    }

    /// The seqs of the replies whose newest state is a failure.
    pub fn failed_replies(&self, id: Id) -> Vec<u64> {
        let mut failed = Vec::new();
        for event in self.shards.events(self.session(id)) {
            if let EventBody::Delivery(delivery) = event.body {
                failed.retain(|seq| *seq != delivery.of);
                failed.extend((delivery.state == DeliveryState::Failed).then_some(delivery.of));
            }
        }
        failed
    }

    /// Whether the link in this confirmation request works.
    pub fn can_confirm(&self, id: Id, email: &Email) -> bool {
        let details = self.details(id);
        let current = details.attributes.get("email").or(details.facts.get("email"));
        let link = confirmation_link(email);
        let target = Target::Session(email.session);
        current.is_none_or(|current| current == email.to)
            && !self.shards.read(target, |shard, rows| shard.is_forged_email_link(rows, &link))
    }

    /// Returns false if the link is refused.
    pub fn confirm(&self, id: Id, email: &Email) -> bool {
        let is_valid = self.can_confirm(id, email);
        if is_valid {
            self.run(Command::Email { change: confirmation_link(email) });
            self.set_attribute(id, "confirm", "email", email.to);
            self.run(Command::Email { change: confirmation_link(email) });
        }
        is_valid
    }

    pub fn bounce(&self, email: &Email) {
        let Email { session, first, is_confirmation, .. } = *email;
        let to = email.to.to_owned();
        let bounced = BouncedEmail { session, site: SITE, first, to, is_confirmation, reason: "550".into() };
        self.run(Command::Email { change: EmailChange::Bounced(Box::new(bounced)) });
    }

    pub fn set_subscription(&self, email: &Email, is_unsubscribed: bool) {
        let address = hash(email.to);
        self.run(Command::SetSubscription { site: SITE, address, is_unsubscribed });
        self.log(email.session, OutboxChange::Subscription { address, is_unsubscribed });
    }

    fn seal(&self, session: SessionId, work: &OutgoingWork, since_ms: u64) {
        let mut linked = Vec::new();
        if work.may_use_linked {
            linked = ready(channels::customer::linked_claims(&self.shards, SITE, session)).unwrap();
        }
        let Outgoing { number, rechecks, .. } = work.email;
        self.log(session, OutboxChange::Seal(Seal { number, rechecks, linked, secret: self.new_secret(), since_ms }));
    }

    /// Returns `None` if the email has changed before its lease was logged.
    fn attempt(&self, session: SessionId, work: &OutgoingWork, server: Server) -> Option<Email> {
        let Outgoing { number, tries, purpose, seqs, .. } = work.email;
        let email = self.compose(session, &work.email.to, purpose == Purpose::Confirmation, seqs);
        let to = std::slice::from_ref(&work.email.to);
        let stored = ready(channels::stored_unsubscriptions(&self.shards, SITE, to)).unwrap()[0];
        if let Some(is_unsubscribed) = stored.filter(|stored| *stored != work.is_unsubscribed) {
            self.log(session, OutboxChange::Subscription { address: hash(email.to), is_unsubscribed });
        }
        if let Some(reason) = work.withheld(true, stored) {
            self.record(session, work, Outcome::Withheld(reason));
            return Some(Email { is_withheld: true, ..email });
        }
        let now_ms = self.shards.now_ms();
        if !self.log(session, OutboxChange::Start { number, tries, lease_ms: now_ms + LEASE_MS }) {
            return None;
        }
        let outcome = match server {
            Server::Accepts => Outcome::Sent,
            Server::Defers => Outcome::Retry { detail: "451".into(), due_ms: now_ms + PAUSE_MS },
            Server::Rejects => Outcome::Failed { reason: FailureReason::Unreachable, detail: "550".into() },
        };
        self.record(session, work, outcome);
        Some(email)
    }

    fn record(&self, session: SessionId, work: &OutgoingWork, outcome: Outcome) {
        let Outgoing { number, tries, .. } = work.email;
        assert!(self.log(session, OutboxChange::Record { number, tries, outcome }));
    }

    fn log(&self, session: SessionId, change: OutboxChange) -> bool {
        self.shards.apply(Command::Outbox { session, site: SITE, change: Box::new(change) }) == Reply::Done
    }
}

fn confirmation_link(email: &Email) -> EmailChange {
    let address = format!("confirm {}", email.to);
    EmailChange::Confirm { session: email.session, proof: SecretBytes(email.key.sign(&address)), address }
}

fn hash(address: Address) -> u128 {
    identifier_hash(SITE, IdentifierKind::Email, address).unwrap()
}
