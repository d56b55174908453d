//! A site with a mailbox, WhatsApp and an SLA, and what customers and agents can do on it.

use crate::shards::Shards;
use channels::email::{self, Arrival, Incoming};
use channels::inbound::{self, Outcome};
use channels::testing::{Fixture, ready};
use channels::{Account, Content, InboundEvent, Sender};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::retention::ActivitySource;
use chat::{Audience, NumberKey, Reply, SessionView, Ticket};
use host::Host;
use proto::ids::{AgentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party, Target};
use proto::model::action::Act;
use proto::model::agent::AgentChange;
use proto::model::customer::CustomerChange;
use proto::model::desk::{SeatRules, SeatState};
use proto::model::directory::{DirectoryAnswer, DirectoryQuery};
use proto::model::ownership::{OwnershipChange, OwnershipRules};
use proto::model::sla::{SlaSchedule, SlaTargets};
use proto::model::thread::{EmailAddress, EmailHeaders, EmailPart, EmailSend};
use proto::model::ticket::{Priority, TicketChange};
use proto::version::{SERVED_MIN, VERSION_MAX};
use std::cell::Cell;
use week::{Presence, Row, SLA_MS, SLA_WARNING_MS, State};

pub const SITE: SiteId = SiteId(1);
pub const AGENTS: [u64; 5] = [1, 2, 3, 4, 5];
pub const MAILBOX: &str = "help@shop.example";
/// The mail server verifies senders of this domain.
pub const VERIFIED: &str = "@verified.example";
pub const RATING_TEXT: &str = "How did we do?";
/// The attribute in which the site keeps a detail about its customers.
pub const DETAIL: &str = "plan";
pub const ANONYMOUS_TOKEN: [u8; 32] = [2; 32];

pub struct Site {
    pub shards: Shards,
    pub mailbox: Account,
    pub whatsapp: Fixture,
    /// When the cluster was promoted after a restore, or 0.
    pub promoted_ms: Cell<u64>,
    counter: Cell<u64>,
}

impl Site {
    /// The site has format version 6 and treats tickets like chats, and its agents are offline.
    pub fn released(seed: u64) -> Site {
        let fields = [("address", MAILBOX), ("trusted_authserv", "mx"), ("acknowledgment", "on")];
        let mut site = Site {
            shards: Shards::new(seed),
            mailbox: Fixture::new("email", &fields).account,
            whatsapp: Fixture::new("whatsapp", &[]),
            promoted_ms: Cell::new(0),
            counter: Cell::new(0),
        };
        site.mailbox.settings.rating_text = RATING_TEXT.into();
        site.whatsapp.account.settings.rating_text = RATING_TEXT.into();
        let target_s = Some((SLA_MS / 1_000) as u32);
        let targets = SlaTargets { first_response_s: target_s, next_response_s: target_s };
        let schedule = SlaSchedule {
            targets,
            teams: Vec::new(),
            warning_percent: (100 * SLA_WARNING_MS / SLA_MS) as u8,
            open: None,
        };
        site.shards.apply(Command::SetShardVersion { version: SERVED_MIN });
        site.shards.apply(Command::Tick);
        site.shards.apply(Command::SetSla { site: SITE, schedule: Some(Box::new(schedule)) });
        for agent in AGENTS.map(AgentId) {
            site.shards.apply(Command::AgentLogin { agent, site: SITE, name: agent.to_string(), token: [1; 32] });
            let rules = SeatRules { capacity: 6, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };
            site.shards.apply(Command::PutSeat { site: SITE, agent, rules });
        }
        site
    }

    /// Finalizes the upgrade, which turns on ticket ownership.
    pub fn upgrade(&self) {
        self.shards.apply(Command::SetShardVersion { version: VERSION_MAX });
    }

    pub fn turn_on_ownership(&self) {
        let change = OwnershipChange::Rules(OwnershipRules { is_on: true, ..OwnershipRules::default() });
        self.shards.apply(Command::Ownership { site: SITE, change });
    }

    /// A text that occurs nowhere else.
    pub fn marker(&self) -> String {
        format!("marker{}x", self.counter.replace(self.counter.get() + 1))
    }

    /// Receives an email. Each of `headers` ends with a line break.
    pub fn try_email(&self, from: &str, headers: &str, text: &str) -> Arrival {
        let result = if from.ends_with(VERIFIED) { "pass header.from=verified.example" } else { "none" };
        let subject = if headers.contains("Subject:") { "" } else { "Subject: Order\r\n" };
        let usual = format!("From: {from}\r\nTo: {MAILBOX}\r\n{subject}Message-ID: <{}@example.org>", self.marker());
        let raw = format!("{headers}Authentication-Results: mx; dmarc={result}\r\n{usual}\r\n\r\n{text}");
        ready(email::accept(&self.shards, &self.mailbox, Incoming::read(raw.into()).unwrap(), MAILBOX)).unwrap()
    }

    /// Returns the email's session and seq.
    pub fn email(&self, from: &str, headers: &str, text: &str) -> (SessionId, u64) {
        let Arrival::Message(session, stored) = self.try_email(from, headers, text) else { panic!("not stored") };
        (session, stored.seq)
    }

    pub fn whatsapp(&self, from: &str, text: &str) -> SessionId {
        let content = Content::Message { text: text.into(), files: Vec::new() };
        let event = InboundEvent {
            id: self.marker(),
            from: Sender::new(from.to_owned()),
            at_ms: 0,
            content,
            context: Default::default(),
        };
        let Ok(Outcome::Stored(session)) = ready(inbound::store(&self.shards, &self.whatsapp.client(), event)) else {
            panic!("not stored")
        };
        session
    }

    pub fn chat(&self, visitor: u128, text: &str) -> SessionId {
        let visitor = VisitorId(visitor);
        let session = chat::session_of(SITE, visitor);
        self.shards.apply(Command::OpenSession { session, site: SITE, visitor, token: ANONYMOUS_TOKEN });
        self.send(session, Party::Visitor, text, None);
        session
    }

    /// Returns the session of the signed-in user.
    pub fn sign_in(&self, anonymous: SessionId, user: u128) -> SessionId {
        let visitor = VisitorId(u128::MAX - user);
        let session = chat::session_of(SITE, visitor);
        let identify =
            Command::Identify { session, site: SITE, visitor, token: [3; 32], proof: [4; 32], until_ms: u64::MAX };
        self.shards.apply(identify);
        let merge = Command::Merge { session: anonymous, token: ANONYMOUS_TOKEN, into: session };
        assert_eq!(self.shards.apply(merge), Reply::Done);
        self.shards.settle();
        session
    }

    pub fn merge(&self, session: SessionId, agent: u64, into: SessionId) {
        let merge = Command::MergeTicket { session, site: SITE, by: party(agent), into, seen: u64::MAX };
        assert_eq!(self.shards.apply(merge), Reply::Done);
        self.shards.settle();
    }

    pub fn change_customer(&self, session: SessionId, sides: Vec<SessionId>, address: &str) {
        let contact = EmailAddress { address: address.into(), name: String::new() };
        ready(email::change_customer(&self.shards, &self.mailbox, session, sides, contact)).unwrap();
        self.shards.settle();
    }

    /// Saves a new, unique detail about the session's customer, and returns it.
    pub fn save_detail(&self, session: SessionId) -> String {
        self.shards.settle();
        let Some(DirectoryAnswer::Trees(trees)) = ready(self.shards.query(DirectoryQuery::Trees(vec![session]))) else {
            panic!("no customer")
        };
        let detail = self.marker().replace("marker", "detail");
        let values = vec![(DETAIL.to_owned(), Some(detail.clone()))];
        let change = Box::new(CustomerChange::Set { by: Party::System, create: None, values });
        assert_eq!(self.shards.apply(Command::Customer { session: trees[0].root(), site: SITE, change }), Reply::Done);
        detail
    }

    /// The detail that agents see in the session's customer panel.
    pub fn panel(&self, session: SessionId) -> Option<String> {
        let known = ready(channels::customer::read(&self.shards, SITE, session)).unwrap()?;
        known.internal.value(DETAIL).map(str::to_owned)
    }

    /// Sends a message that names no recipient. Returns its seq, unless it is refused.
    pub fn send(&self, session: SessionId, from: Party, text: &str, reply_to: Option<u64>) -> Option<u64> {
        let cid = self.marker().into();
        self.append(Command::Send {
            session,
            from,
            device: "rest".into(),
            n: 0,
            cid,
            text: text.into(),
            reply_to,
            attachments: Vec::new(),
        })
    }

    pub fn compose(&self, session: SessionId, agent: u64, to: &[String], text: &str) -> Option<u64> {
        let to = to.iter().map(|address| EmailAddress { address: address.clone(), name: String::new() }).collect();
        let email = Box::new(EmailSend {
            from: party(agent),
            device: "rest".into(),
            parts: vec![EmailPart { cid: self.marker(), text: text.into(), attachments: Vec::new() }],
            headers: EmailHeaders { to, ..EmailHeaders::default() },
            reply_to: None,
            html: None,
            recipients: Vec::new(),
            pins: Vec::new(),
            customer_attributes: Vec::new(),
            is_released: false,
            opening: Default::default(),
        });
        self.append(Command::SendEmail { session, site: SITE, email })
    }

    /// The recipients that the console fills in for a reply to the email at `seq`.
    pub fn audience(&self, session: SessionId, seq: u64) -> Option<Audience> {
        let thread = ready(self.shards.find_message(session, "")).unwrap().email?.thread?;
        self.shards.events(session).iter().find_map(|event| match &event.body {
            EventBody::Headers(email) if email.of == seq => Some(Audience::of(email, &thread, &[])),
            _ => None,
        })
    }

    pub fn forward(&self, original: SessionId, agent: u64, to: &str) -> SessionId {
        let parent = Some(original);
        let side =
            ready(email::start_thread(&self.shards, &self.mailbox, (to, "Fwd"), &self.marker(), parent)).unwrap();
        ready(email::mark_as_side(&self.shards, SITE, side, original)).unwrap();
        self.act(side, agent, Act::Reopen { conversation: 0 });
        self.shards.settle();
        side
    }

    pub fn act(&self, session: SessionId, agent: u64, act: Act) -> bool {
        let cid = self.marker().into();
        self.append(Command::Act {
            session,
            site: Some(SITE),
            from: party(agent),
            device: "rest".into(),
            n: 0,
            cid,
            act,
        })
        .is_some()
    }

    pub fn resolve(&self, session: SessionId, agent: u64) -> bool {
        matches!(self.shards.apply(Command::Close { session, by: party(agent) }), Reply::Closed { .. })
    }

    pub fn mark(&self, session: SessionId, agent: u64, change: TicketChange) -> bool {
        let open = self.view(session).open.map(|open| open.number);
        self.shards.apply(Command::Ticket { session, site: SITE, by: party(agent), open, change }) == Reply::Done
    }

    pub fn take(&self, session: SessionId, agent: u64, seen: u64) -> bool {
        self.shards.apply(Command::ReassignIfUnchanged { session, agent: AgentId(agent), seen }) == Reply::Done
    }

    pub fn transfer(&self, session: SessionId, agent: u64, to: u64) -> bool {
        let open = self.view(session).open.unwrap();
        let transfer = Command::Transfer {
            site: SITE,
            agent: AgentId(agent),
            session,
            conversation: open.number,
            part: open.part,
            to: AgentId(to),
        };
        self.shards.apply(transfer) == Reply::Done
    }

    pub fn set_presence(&self, agent: u64, presence: Presence) {
        let agent = AgentId(agent);
        let change = OwnershipChange::OutOfOffice { agent, on: presence == Presence::OutOfOffice };
        self.shards.apply(Command::Ownership { site: SITE, change });
        self.shards
            .apply(Command::AgentPresence { agent, online: matches!(presence, Presence::Working | Presence::Away) });
        let state = if presence == Presence::Away { SeatState::Away } else { SeatState::Online };
        self.shards.apply(Command::AgentState { agent, state });
        if presence == Presence::Removed {
            self.shards.apply(Command::Agent { agent, change: Box::new(AgentChange::Barred { barred: true }) });
        }
    }

    /// An agent's conversations, or the queue.
    pub fn list(&self, agent: Option<u64>) -> Vec<SessionId> {
        let Some(agent) = agent.map(AgentId) else {
            let (queue, _) = self.shards.read(Target::Desk(SITE), |shard, rows| shard.waiting(rows, SITE, 1_000));
            return queue.iter().map(|one| one.session).collect();
        };
        let view = self.shards.read(Target::Agent(agent), |shard, rows| shard.agent(rows, agent)).unwrap();
        view.open.into_iter().map(|(session, _)| session).collect()
    }

    pub fn view(&self, session: SessionId) -> SessionView {
        self.shards.read(Target::Session(session), |shard, rows| shard.session(rows, session)).unwrap()
    }

    pub fn ticket(&self, session: SessionId) -> Ticket {
        self.shards.read(Target::Session(session), |shard, rows| shard.ticket(rows, SITE, session)).unwrap_or_default()
    }

    pub fn row(&self, session: SessionId) -> Row {
        let line = self.shards.read(Target::Session(session), |shard, rows| shard.session_summary(rows, SITE, session));
        let Some(line) = line else { return Row::default() };
        let key = NumberKey::Session(session);
        let number = self.shards.read(Target::Desk(SITE), |shard, rows| shard.find_number(rows, SITE, key));
        let view = self.view(session);
        let ticket = self.ticket(session);
        Row {
            number: number.filter(|row| row.conversation == line.conversation).map(|row| row.number),
            conversation: line.conversation,
            state: match view.open {
                None => State::Closed,
                Some(_) if view.bot.is_some() => State::Bot,
                Some(open) if open.snoozed.is_some() => State::Snoozed,
                Some(open) => open.agent.map_or(State::Queued, |_| State::Assigned),
            },
            owner: line.agent.map(|agent| agent.0),
            needs_us: ticket.turn != chat::Turn::Theirs,
            due_ms: line.sla.map(|clock| clock.due_ms),
            is_undelivered: ticket.undelivered.is_some(),
            score: line.score,
            is_urgent: ticket.priority == Priority::Urgent,
            labels: view.labels.into_iter().collect(),
        }
    }

    fn append(&self, command: Command) -> Option<u64> {
        if let Reply::Sent { seq, .. } = self.shards.apply(command) { Some(seq) } else { None }
    }
}

pub fn party(agent: u64) -> Party {
    Party::Agent(AgentId(agent))
}

/// The header of an answer to the email with this Message-ID.
pub fn answering(message_id: &str) -> String {
    format!("In-Reply-To: <{message_id}>\r\n")
}
