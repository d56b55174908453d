//! A site with a mailbox and one agent. Each method proposes what a node does for that request.

use crate::actions::Dmarc;
use crate::model::{Address, Facts, Id};
use crate::shards::Shards;
use channels::Account;
use channels::email::{self, Arrival, Incoming};
use channels::testing::{Fixture, ready};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::{IDENTITY_DEVICE, Reply, SessionView};
use proto::ids::{AgentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party, Target};
use proto::model::action::{Act, Whose};
use proto::model::customer::{CustomerChange, SessionDetails, Trust};
use proto::model::desk::{About, SeatRules};
use proto::model::directory::DirectoryChange;
use proto::model::identity::SignedIdentity;
use std::cell::Cell;

pub const SITE: SiteId = SiteId(1);
const AGENT: AgentId = AgentId(1);
const MAILBOX: &str = "help@shop.example";
const TOKEN: [u8; 32] = [7; 32];

pub struct Site {
    pub shards: Shards,
    mailbox: Account,
    seed: u64,
    counter: Cell<u64>,
}

impl Site {
    pub fn new(seed: u64, version: u16) -> Site {
        let shards = Shards::open();
        shards.apply_in_all(&Command::SetShardVersion { version });
        shards.apply_in_all(&Command::Tick);
        shards.apply(Command::AgentLogin { agent: AGENT, site: SITE, name: "Ann".into(), token: [1; 32] });
        let rules = SeatRules { capacity: 6, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };
        shards.apply(Command::PutSeat { site: SITE, agent: AGENT, rules });
        shards.apply(Command::AgentPresence { agent: AGENT, online: true });
        let mailbox = Fixture::new("email", &[("address", MAILBOX), ("trusted_authserv", "mx")]).account;
        Site { shards, mailbox, seed, counter: Cell::new(0) }
    }

    /// A text that occurs nowhere else.
    pub fn marker(&self) -> String {
        format!("marker{}x", self.next_number())
    }

    pub fn session(&self, id: Id) -> SessionId {
        chat::session_of(SITE, self.visitor(id))
    }

    pub fn open_chat(&self, id: Id) {
        let session = self.session(id);
        self.run(Command::OpenSession { session, site: SITE, visitor: self.visitor(id), token: TOKEN });
    }

    pub fn write(&self, id: Id, text: &str) {
        self.run(self.message(id, Party::Visitor, text));
    }

    pub fn read(&self, id: Id) {
        let session = self.session(id);
        self.run(Command::Cursor { session, party: Party::Visitor, received: u64::MAX, read: u64::MAX });
    }

    /// A node keeps the facts that a page omits, so a missing one stands for a page that deletes it.
    pub fn load_page(&self, id: Id, page: &Facts) {
        let about = About { facts: pairs(page), ..About::default() };
        self.run(Command::SetVisitorInfo { session: self.session(id), about });
    }

    pub fn record_answer(&self, id: Id, from: Address) {
        self.change(self.session(id), CustomerChange::AnsweredFrom(from.to_owned()));
    }

    pub fn submit_form(&self, id: Id, answers: &Facts) {
        self.change(self.session(id), CustomerChange::Form(pairs(answers)));
    }

    #[expect(clippy::disallowed_methods, reason = "the test plays the node that has verified the token")]
    pub fn present_token(&self, user: u8, email: Option<Address>, is_verified: bool) {
        let id = Id::User(user);
        let session = self.session(id);
        let proof = [self.next_number() as u8; 32];
        let visitor = self.visitor(id);
        self.run(Command::Identify { session, site: SITE, visitor, token: TOKEN, proof, until_ms: u64::MAX });
        let identity = SignedIdentity::from_proof(format!("user{user}"), None, email.map(str::to_owned));
        if self.view(id).identity.as_ref() != Some(&identity) {
            self.run(Command::SetIdentity { session, token: TOKEN, identity: Box::new(identity.clone()) });
        }
        let known = self.details(id).attributes;
        for (name, value) in identity.values() {
            if known.get(name).is_none_or(|known| known != value) {
                self.set_attribute(id, IDENTITY_DEVICE, name, value);
            }
        }
        let verified = email.filter(|_| is_verified).map(str::to_owned);
        if (self.details(id).trust == Trust::Verified) != verified.is_some() {
            self.change(session, CustomerChange::VerifyEmail(verified));
        }
    }

    /// The page passes on its previous token, also if that was another user's.
    pub fn pass_on_token(&self, previous: Id, user: Id) {
        self.shards.apply(Command::Merge { session: self.session(previous), token: TOKEN, into: self.session(user) });
    }

    /// The agent reopens and takes the conversation if necessary. Returns the seq, unless the reply is refused.
    pub fn reply(&self, id: Id, text: &str, resolves: bool) -> Option<u64> {
        let session = self.session(id);
        let by = Party::Agent(AGENT);
        let view = self.view(id);
        if view.open.is_none() {
            self.shards.apply(self.act(id, by, "console", Act::Reopen { conversation: view.conversations }));
        }
        self.shards.apply(Command::Reassign { session, agent: AGENT });
        let Reply::Sent { seq, .. } = self.shards.apply(self.message(id, by, text)) else { return None };
        if resolves {
            self.shards.apply(Command::Close { session, by });
        }
        Some(seq)
    }

    pub fn enter(&self, id: Id, email: Address, plan: &str) {
        let values = vec![("email".to_owned(), Some(email.to_owned())), ("plan".to_owned(), Some(plan.to_owned()))];
        self.change(self.session(id), CustomerChange::Set { by: Party::Agent(AGENT), create: None, values });
    }

    /// Returns whether the two are one customer afterward.
    pub fn merge(&self, one: Id, other: Id) -> bool {
        let session = self.session(one);
        let parent = self.session(other);
        self.change_directory(DirectoryChange::Link { session, parent });
        self.root(session) == self.root(parent)
    }

    pub fn unlink(&self, id: Id) {
        let session = self.session(id);
        if self.details(id).merged_into.is_some() {
            self.change(session, CustomerChange::Unmerge);
        } else {
            assert_eq!(self.change_directory(DirectoryChange::Unlink { session }), Reply::Done);
        }
    }

    /// Returns the email's session and its Message-ID. `cited` are Message-IDs, the nearest ancestor last.
    pub fn receive(&self, from: Address, dmarc: Dmarc, cited: &[&str], text: &str) -> (SessionId, String) {
        let domain = from.split_once('@').unwrap().1;
        let result = match dmarc {
            Dmarc::Passed => "pass",
            Dmarc::Unknown => "none",
            Dmarc::Failed => "fail",
        };
        let message_id = format!("email{}@{domain}", self.next_number());
        let mut headers = vec![
            format!("Authentication-Results: mx; dmarc={result} header.from={domain}"),
            format!("From: {from}\r\nTo: {MAILBOX}\r\nSubject: Order\r\nMessage-ID: <{message_id}>"),
        ];
        if let Some(nearest) = cited.last() {
            headers.push(format!("In-Reply-To: <{nearest}>\r\nReferences: <{}>", cited.join("> <")));
        }
        let raw = format!("{}\r\n\r\n{text}", headers.join("\r\n"));
        match ready(email::accept(&self.shards, &self.mailbox, Incoming::read(raw.into()).unwrap(), MAILBOX)) {
            Ok(Arrival::Message(session, _)) => (session, message_id),
            other => panic!("the email is not stored: {other:?}"),
        }
    }

    pub fn view(&self, id: Id) -> SessionView {
        self.view_of(self.session(id))
    }

    pub fn view_of(&self, session: SessionId) -> SessionView {
        self.shards.read(Target::Session(session), |shard, rows| shard.session(rows, session)).unwrap()
    }

    pub fn details(&self, id: Id) -> SessionDetails {
        let session = self.session(id);
        self.shards.read(Target::Session(session), |shard, rows| shard.session_details(rows, SITE, session)).unwrap()
    }

    /// The first session of this one's customer in the directory.
    pub fn root(&self, session: SessionId) -> SessionId {
        self.shards.read(Target::Desk(SITE), |shard, rows| shard.customer_root(rows, SITE, session))
    }

    /// The address that agents see as undelivered.
    pub fn undelivered(&self, id: Id) -> Option<String> {
        let session = self.session(id);
        self.shards.read(Target::Session(session), |shard, rows| shard.ticket(rows, SITE, session))?.undelivered
    }

    pub fn has_message(&self, session: SessionId, marker: &str) -> bool {
        let is_it =
            |body: &EventBody| matches!(body, EventBody::Message { text, .. } if text.as_str().contains(marker));
        self.shards.events(session).iter().any(|event| is_it(&event.body))
    }

    pub fn set_attribute(&self, id: Id, device: &str, name: &str, value: &str) {
        let act = Act::Attribute { whose: Whose::Visitor, name: name.to_owned(), value: Some(value.to_owned()) };
        self.run(self.act(id, Party::System, device, act));
    }

    pub fn change(&self, session: SessionId, change: CustomerChange) -> Reply {
        self.run(Command::Customer { session, site: SITE, change: Box::new(change) })
    }

    pub fn change_directory(&self, change: DirectoryChange) -> Reply {
        self.shards.apply(Command::Directory { site: SITE, change: Box::new(change) })
    }

    /// Applies a command that must not be refused.
    pub fn run(&self, command: Command) -> Reply {
        let reply = self.shards.apply(command.clone());
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?} for {command:?}");
        reply
    }

    fn visitor(&self, id: Id) -> VisitorId {
        let base = u128::from(self.seed) << 16;
        match id {
            Id::Chat(number) => VisitorId(base + 0x100 + u128::from(number)),
            Id::User(number) => VisitorId(base + 0x200 + u128::from(number)),
            Id::Sender(address) => channels::inbound::derive_visitor_id(&self.mailbox, address),
        }
    }

    fn message(&self, id: Id, from: Party, text: &str) -> Command {
        Command::Send {
            session: self.session(id),
            from,
            device: "page".into(),
            n: 0,
            cid: format!("c{}", self.next_number()).into(),
            text: text.into(),
            reply_to: None,
            attachments: Vec::new(),
        }
    }

    fn act(&self, id: Id, from: Party, device: &str, act: Act) -> Command {
        let cid = format!("c{}", self.next_number()).into();
        Command::Act { session: self.session(id), site: Some(SITE), from, device: device.into(), n: 0, cid, act }
    }

    fn next_number(&self) -> u64 {
        self.counter.replace(self.counter.get() + 1)
    }
}

/// In the order of their names.
fn pairs(facts: &Facts) -> Vec<(String, String)> {
    let all = [("email", facts.email), ("name", facts.name.as_deref()), ("phone", facts.phone.as_deref())];
    all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))).collect()
}
