//! Proves that checkpoints, evictions, failed writes and restarts never change an outcome. The model is a shard that
//! never writes.

use super::world::*;
use super::{attachments, bots, inbox, reports};
use crate::desk::SEAT_DEFAULT;
use crate::limits::ATTACHMENT_UNSENT_MS;
use crate::{Changes, HistoryRange, Outcome, Shard};
use proptest::prelude::*;
use proto::ids::{AgentId, AttachmentId, SessionId, ShardId, TeamId, VisitorId};
use proto::log::command::{Command, Mail, Party};
use proto::model::action::{Act, Prompt, RepeatPolicy, Whose};
use proto::model::attachment::Variant;
use proto::model::automation::{RuleAction, RuleRun};
use proto::model::customer::CustomerChange;
use proto::model::desk::{SeatRules, SeatState, TeamRules};
use proto::peer::report::ReportKind;

const SESSIONS: u128 = 4;
const AGENTS: u64 = 3;

/// A random step. Send numbers are chosen only when it runs, because only the model knows the next ones.
#[derive(Debug, Clone)]
enum Step {
    Open(u128, u8),
    Send {
        session: u128,
        party: u8,
        device: u8,
        /// How far before the next send number this one is. 0 is a new message, and 79 skips a number.
        rewind: u64,
        text: usize,
    },
    SendCid {
        session: u128,
        party: u8,
        device: u8,
        cid: u8,
    },
    Burst {
        session: u128,
        count: u64,
    },
    Cursor(u128, u8, u64, u64),
    Close(u128, u8),
    Login(u64, u8),
    Presence(u64, bool),
    MailFromOtherShard(u128, u64),
    /// An act, with a new `cid` or an earlier one.
    Act(u128, u8, u64, Act),
    /// A command for the desk, or one that changes an agent's state.
    Desk(Command),
    /// A command that nodes propose only once the shard has its version.
    IfServed(Command),
    /// Runs one of a few automation rules at the last message of a session.
    Rule(u128, u8, Vec<RuleAction>),
    Wait(u64),
    Deliver,
    DeliverAll,
    BeginCheckpoint,
    EndCheckpoint(bool),
    Evict(usize),
    EvictUnused(u64),
    Restart,
    /// Activates this format version.
    Upgrade(u16),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let session = || 0..SESSIONS;
    let send = (session(), 0..4_u8, 0..3_u8, prop_oneof![4 => Just(0_u64), 1 => 1..80_u64], 0..3_000_usize);
    let step = prop_oneof![
        2 => (session(), 0..20_u8).prop_map(|(s, t)| Step::Open(s, t)),
        10 => send
            .prop_map(|(session, party, device, rewind, text)| Step::Send { session, party, device, rewind, text }),
        6 => (session(), 0..4_u8, 0..2_u8, 0..40_u8)
            .prop_map(|(session, party, device, cid)| Step::SendCid { session, party, device, cid }),
        2 => (session(), 1..150_u64).prop_map(|(session, count)| Step::Burst { session, count }),
        3 => (session(), 0..4_u8, 0..90_u64, 0..90_u64).prop_map(|(s, p, a, b)| Step::Cursor(s, p, a, b)),
        2 => (session(), 0..4_u8).prop_map(|(s, p)| Step::Close(s, p)),
        2 => (0..AGENTS, 0..20_u8).prop_map(|(a, t)| Step::Login(a, t)),
        3 => (0..AGENTS, any::<bool>()).prop_map(|(a, on)| Step::Presence(a, on)),
        2 => (0..9_u128, 0..4_u64).prop_map(|(s, c)| Step::MailFromOtherShard(s, c)),
        8 => (session(), 0..4_u8, 0..40_u64, act()).prop_map(|(s, p, cid, act)| Step::Act(s, p, cid, act)),
        4 => (session(), 0..3_u8, rule_actions()).prop_map(|(s, rule, actions)| Step::Rule(s, rule, actions)),
        6 => desk_command().prop_map(Step::Desk),
        3 => visitor_command().prop_map(Step::Desk),
        8 => bots::commands(SESSIONS).prop_map(Step::Desk),
        4 => super::experiments::commands(SESSIONS).prop_map(Step::Desk),
        5 => super::expiry::commands(SESSIONS).prop_map(Step::Desk),
        1 => super::identity::commands(SESSIONS).prop_map(Step::Desk),
        6 => claim_command().prop_map(Step::IfServed),
        6 => super::channels::commands().prop_map(Step::Desk),
        6 => attachment_command().prop_map(Step::Desk),
        2 => prop_oneof![Just(5), Just(900), Just(21_000), Just(ATTACHMENT_UNSENT_MS)].prop_map(Step::Wait),
        6 => Just(Step::Deliver),
        1 => Just(Step::DeliverAll),
        6 => Just(Step::BeginCheckpoint),
        6 => prop::bool::weighted(0.7).prop_map(Step::EndCheckpoint),
        4 => prop_oneof![Just(0), 1..40_000_usize].prop_map(Step::Evict),
        2 => (0..20_u64).prop_map(Step::EvictUnused),
        1 => Just(Step::Restart),
        1 => (2..=3_u16).prop_map(Step::Upgrade),
    ];
    prop::collection::vec(step, 1..120)
}

/// Commands that erase, identify, log out, merge, block or prompt visitors.
fn visitor_command() -> impl Strategy<Value = Command> {
    let session = || (0..SESSIONS).prop_map(SessionId);
    prop_oneof![
        2 => (session(), 0..90_u64, any::<bool>())
            .prop_map(|(session, upto, forget)| Command::Erase { session, upto, forget }),
        2 => (session(), 0..6_u8, 0..9_u8, 0..40_000_u64).prop_map(|(session, token, proof, until_ms)| {
            let visitor = VisitorId(session.0);
            Command::Identify { session, site: SITE, visitor, token: [token; 32], proof: [proof; 32], until_ms }
        }),
        2 => (session(), any::<bool>()).prop_map(|(session, has_left)| Command::VisitorLeft { session, has_left }),
        1 => Just(super::reports_sla::set_sla(None)),
        1 => (session(), 0..6_u8).prop_map(|(session, token)| Command::Logout { session, token: [token; 32] }),
        2 => (session(), 0..6_u8, session())
            .prop_map(|(session, token, into)| Command::Merge { session, token: [token; 32], into }),
        1 => (session(), prop::option::of(1_000..40_000_u64))
            .prop_map(|(session, until_ms)| Command::Block { session, until_ms }),
        2 => (session(), 0..3_u8, 0..4_u64).prop_map(|(session, trigger, visit)| {
            let (trigger, text, again) = (format!("t{trigger}"), "hello".into(), RepeatPolicy::NextVisit);
            let prompt = Box::new(Prompt { trigger, name: None, text, again, visit, team: None });
            Command::Prompt { session, site: SITE, prompt }
        }),
    ]
}

/// Form answers, edits of a customer, undone sign-ins and subscriptions.
fn claim_command() -> impl Strategy<Value = Command> {
    let details = vec![("email", "mia@home.example"), ("email", "noa@home.example"), ("name", "Mia"), ("plan", "gold")];
    (0..SESSIONS, 0..7_u8, prop::sample::select(details)).prop_map(|(id, choice, (name, value))| {
        let set = |value| CustomerChange::Set { by: party(2), create: None, values: vec![(name.to_owned(), value)] };
        let change = match choice {
            0 | 1 => CustomerChange::Form(vec![(name.to_owned(), value.to_owned())]),
            2 => set(Some(value.to_owned())),
            3 => set(None),
            4 => CustomerChange::Unmerge,
            5 => CustomerChange::EraseParticipant { addresses: vec![id], until_ms: 20_000 },
            _ => return Command::SetSubscription { site: SITE, address: id, is_unsubscribed: name == "email" },
        };
        super::directory::customer(id, change)
    })
}

fn act() -> impl Strategy<Value = Act> {
    let seq = || 1..60_u64;
    prop_oneof![
        1 => (0..AGENTS).prop_map(|agent| Act::Note { text: "note".into(), mentions: vec![AgentId(agent)] }),
        1 => (seq(), 0..3_000_usize).prop_map(|(seq, len)| Act::Edit { seq, text: "e".repeat(len) }),
        4 => seq().prop_map(|seq| Act::Recall { seq }),
        1 => seq().prop_map(|seq| Act::React { seq, emoji: "👍".into(), on: true }),
        1 => (0..3_u8, any::<bool>()).prop_map(|(label, on)| Act::Label { label: format!("l{label}"), on }),
        1 => (1..4_u64, 0..30_000_u64).prop_map(|(conversation, ms)| Act::Snooze { conversation, until_ms: 1_000 + ms }),
        1 => (0..4_u64).prop_map(|conversation| Act::Reopen { conversation }),
        1 => (1..4_u64, 0..7_u8).prop_map(|(conversation, score)| Act::Rate { conversation, score, comment: "c".into() }),
        1 => (0..30_000_u64).prop_map(|ms| Act::Invite { text: "hello".into(), until_ms: 1_000 + ms }),
        1 => seq().prop_map(|seq| Act::Decline { seq }),
        1 => (0..8_usize).prop_map(|count| Act::Ask { text: "which?".into(), choices: vec!["c".into(); count] }),
        1 => (any::<bool>(), 0..40_u8, prop::option::of("[a-z]{0,9}")).prop_map(|(visitor, name, value)| {
            let whose = if visitor { Whose::Visitor } else { Whose::Conversation };
            Act::Attribute { whose, name: format!("n{name}"), value }
        }),
    ]
}

fn rule_actions() -> impl Strategy<Value = Vec<RuleAction>> {
    let actions = vec![
        RuleAction::Say("hello".into()),
        RuleAction::Note("note".into()),
        RuleAction::Label { label: "l0".into(), on: true },
        RuleAction::Snooze { seconds: 20 },
        RuleAction::Queue(Some(TeamId(1))),
        RuleAction::Close(String::new()),
    ];
    prop::collection::vec(prop::sample::select(actions), 1..4)
}

fn desk_command() -> impl Strategy<Value = Command> {
    let site = SITE;
    let teams = prop_oneof![Just(vec![]), Just(vec![TeamId(1)])];
    let team = (any::<bool>(), prop_oneof![Just(0_u32), Just(20_000)], any::<bool>(), any::<bool>());
    let team = team.prop_map(|(exists, accept_ms, helps, hashed)| {
        exists.then(|| TeamRules { name: "team".into(), accept_ms, helps, hashed })
    });
    let answer = (0..3_u8, 0..AGENTS, 0..SESSIONS, 1..9_u64).prop_map(move |(choice, agent, session, conversation)| {
        let (agent, session) = (AgentId(agent), SessionId(session));
        match choice {
            0 => Command::Accept { site, agent, session, offer: conversation },
            1 => Command::Decline { site, agent, session, offer: conversation },
            _ => Command::Take { site, agent, session, conversation },
        }
    });
    let states = prop_oneof![2 => Just(SeatState::Online), 1 => Just(SeatState::Busy)];
    prop_oneof![
        team.prop_map(move |rules| Command::PutTeam { site, team: TeamId(1), rules }),
        (0..AGENTS, 0..4_u32, teams).prop_map(move |(agent, capacity, teams)| {
            let rules = SeatRules { capacity, teams, ..SEAT_DEFAULT };
            Command::PutSeat { site, agent: AgentId(agent), rules }
        }),
        (0..AGENTS, 0..4_u32, prop::option::of(0..4_u32)).prop_map(move |(agent, capacity, before)| {
            let rules = |capacity| Box::new(SeatRules { capacity, ..SEAT_DEFAULT });
            let before = before.map(rules);
            Command::PutSeatIfUnchanged { site, agent: AgentId(agent), rules: rules(capacity), before }
        }),
        answer,
        (0..AGENTS, states).prop_map(|(agent, state)| Command::AgentState { agent: AgentId(agent), state }),
    ]
}

fn attachment_command() -> impl Strategy<Value = Command> {
    let file = (0..SESSIONS, 0..4_u128, 0..2_u8, 1..3_000_usize);
    (file, 0..4_u8, 0..40_u8).prop_map(|((session_id, id, by, len), choice, cid)| {
        let (id, by) = (session_id * 10 + id, party(by));
        // Only the first of these chunks has the length that `done` declares.
        match choice {
            0 => attachments::chunk(session_id, id, by, 0, vec![7; 900]),
            1 => attachments::chunk(session_id, id, by, cid.into(), vec![cid; len]),
            2 => attachments::done(session_id, id, by, 900),
            _ => attachments::send(session_id, by, &format!("cid {cid}"), "", &[id]),
        }
    })
}

fn party(number: u8) -> Party {
    match number {
        0 => Party::Visitor,
        1 => Party::System,
        n => Party::Agent(AgentId(u64::from(n) - 2)),
    }
}

/// The shard under test and its model, with everything that a restart must replay.
struct Pair {
    model: World,
    real: World,
    /// The rows of the current checkpoint, and how many commands it contains.
    in_progress: Option<(Changes, usize)>,
    /// Every command with its time.
    log: Vec<(u64, Command)>,
    written: usize,
}

impl Pair {
    fn new() -> Pair {
        Pair {
            model: World::single_shard(),
            real: World::single_shard(),
            in_progress: None,
            log: Vec::new(),
            written: 0,
        }
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let outcome = self.model.apply(command.clone());
        assert_eq!(self.real.apply(command.clone()), outcome, "{command:?}");
        assert_eq!(self.model.shard.state_hash(), self.real.shard.state_hash());
        self.log.push((self.model.now_ms, command));
        outcome
    }

    fn deliver(&mut self) -> bool {
        let after = self.model.shard.last_applied_mail_seq(ONE);
        let mail = |world: &World| world.shard.outbox(&world.rows, ONE, after, 1).unwrap().pop();
        let next = mail(&self.model);
        assert_eq!(mail(&self.real), next);
        let Some((seq, message)) = next else { return false };
        self.apply(Command::DeliverMail { from: ONE, seq, message });
        if seq % 3 == 0 {
            self.apply(Command::OutboxAcked { to: ONE, upto: seq });
        }
        true
    }

    /// The next number of the device's sends, according to the model.
    fn next_n(&self, session: u128, party: Party, device: &str) -> u64 {
        let sent = |n| self.model.shard.find_sent(&self.model.rows, SessionId(session), party, device, n, "").unwrap();
        (1..).find(|n| sent(*n).is_none()).unwrap()
    }

    fn end_checkpoint(&mut self, written: bool) {
        let Some((changes, count)) = self.in_progress.take() else { return };
        if written {
            self.real.rows.write(changes);
            self.written = count;
        }
        self.real.shard.end_checkpoint(written);
    }

    /// Simulates a crash. Commands that were not checkpointed are replayed from the log.
    fn restart(&mut self) {
        self.in_progress = None;
        self.real.shard = Shard::open(ONE, 1, &self.real.rows).unwrap();
        for (now_ms, command) in &self.log[self.written..] {
            self.real.shard.apply(&self.real.rows, *now_ms, command.clone()).unwrap();
        }
        assert_eq!(self.model.shard.state_hash(), self.real.shard.state_hash());
    }

    /// Delivers a mail from another shard.
    fn deliver_from_other_shard(&mut self, id: u128, conversation: u64) {
        let message = match id % 3 {
            0 => {
                let (session, conversation) = (SessionId(100 + id), conversation + 1);
                Mail::RequestAssignment { site: SITE, session, conversation, request: Box::default() }
            }
            1 => Mail::ConversationClosed { site: SITE, session: SessionId(99 + id), conversation, agent: None },
            _ => {
                let (session, agent) = (SessionId(id % SESSIONS), AgentId(conversation));
                Mail::Assign { session, conversation, part: 0, agent, turn: 1, team: TeamId(1) }
            }
        };
        let seq = self.model.shard.last_applied_mail_seq(ShardId(9)) + 1;
        self.apply(Command::DeliverMail { from: ShardId(9), seq, message });
    }

    fn run_rule(&mut self, session: SessionId, rule: u8, actions: Vec<RuleAction>) {
        let Some(context) = self.model.shard.rule_context(&self.model.rows, session, None).unwrap() else { return };
        let run = Box::new(RuleRun { rule: format!("r{rule}"), anchor: context.anchor, seen: context.seen, actions });
        self.apply(Command::RunRule { session, site: SITE, run });
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Rule(session, rule, actions) => self.run_rule(SessionId(session), rule, actions),
            Step::Open(id, token) => {
                let (session, visitor) = (SessionId(id), VisitorId(id));
                self.apply(Command::OpenSession { session, site: SITE, visitor, token: [token; 32] });
            }
            Step::Send { session, party: from, device, rewind, text } => {
                let (from, device) = (party(from), format!("d{device}"));
                let next = self.next_n(session, from, &device);
                let n = if rewind == 79 { next + 1 } else { next.saturating_sub(rewind).max(1) };
                let (session, cid, text) = (SessionId(session), format!("n{n}").into(), "x".repeat(text).into());
                let (reply_to, attachments) = (None, Vec::new());
                self.apply(Command::Send { session, from, device: device.into(), n, cid, text, reply_to, attachments });
            }
            Step::SendCid { session, party: from, device, cid } => {
                let (device, cid) = (format!("d{device}").into(), format!("cid {cid}").into());
                let (session, from, n, text) = (SessionId(session), party(from), 0, "y".into());
                let (reply_to, attachments) = (None, Vec::new());
                self.apply(Command::Send { session, from, device, n, cid, text, reply_to, attachments });
            }
            Step::Burst { session, count } => {
                let next = self.next_n(session, Party::Visitor, "d");
                for n in next..next + count {
                    self.apply(say(session, Party::Visitor, n, "burst"));
                }
            }
            Step::Cursor(id, who, received, read) => {
                self.apply(Command::Cursor { session: SessionId(id), party: party(who), received, read });
            }
            Step::Close(id, who) => drop(self.apply(close(id, party(who)))),
            Step::Login(id, token) => {
                let (agent, name) = (AgentId(id), format!("agent {token}"));
                self.apply(Command::AgentLogin { agent, site: SITE, name, token: [token; 32] });
            }
            Step::Presence(id, online) => drop(self.apply(presence(id, online))),
            Step::MailFromOtherShard(id, conversation) => self.deliver_from_other_shard(id, conversation),
            Step::Act(session, who, cid, act) => {
                let (session, from, device) = (SessionId(session), party(who), "d0".into());
                let site = matches!(from, Party::Agent(_)).then_some(SITE);
                self.apply(Command::Act { session, site, from, device, n: 0, cid: format!("act {cid}").into(), act });
            }
            Step::IfServed(command) if command.version() > self.model.shard.version() => {}
            Step::Desk(command) | Step::IfServed(command) => drop(self.apply(command)),
            Step::Wait(ms) => {
                self.model.now_ms += ms;
                self.real.now_ms += ms;
                self.apply(Command::Tick);
            }
            Step::Deliver => drop(self.deliver()),
            Step::DeliverAll => while self.deliver() {},
            Step::BeginCheckpoint if self.in_progress.is_none() => {
                let changes = self.real.shard.begin_checkpoint();
                let changes = self.real.shard.index_backfill().prepend_to(&self.real.rows, changes).unwrap();
                self.in_progress = Some((changes, self.log.len()));
            }
            Step::BeginCheckpoint => {}
            Step::EndCheckpoint(written) => self.end_checkpoint(written),
            Step::Evict(bytes) => self.real.shard.evict(bytes),
            Step::EvictUnused(ticks) => {
                let shard = &mut self.real.shard;
                shard.evict_unused(shard.tick().saturating_sub(ticks));
            }
            Step::Restart => self.restart(),
            Step::Upgrade(version) => drop(self.apply(Command::SetShardVersion { version })),
        }
    }

    /// Asserts that every read returns the same result on both shards.
    fn compare(&self) {
        let (model, real) = (&self.model, &self.real);
        for id in (0..SESSIONS).map(SessionId) {
            let view = model.shard.session(&model.rows, id).unwrap();
            assert_eq!(real.shard.session(&real.rows, id).unwrap(), view);
            let line = model.shard.inbox_summary(&model.rows, id).unwrap();
            assert_eq!(real.shard.inbox_summary(&real.rows, id).unwrap(), line);
            let head = view.map_or(0, |view| view.head);
            for file in (0..4).map(|file| AttachmentId(id.0 * 10 + file)) {
                let find = |world: &World| world.shard.attachment(&world.rows, id, file).unwrap();
                assert_eq!(find(real), find(model));
                let piece = |world: &World, number| {
                    world.shard.read_attachment_chunk(&world.rows, id, file, Variant::Whole, number).unwrap()
                };
                (0..40).for_each(|number| assert_eq!(piece(real, number), piece(model, number)));
            }
            let ranges = [HistoryRange::After(0), HistoryRange::After(head / 2), HistoryRange::Latest];
            for range in ranges.into_iter().chain([HistoryRange::Before(head / 2), HistoryRange::Before(head + 1)]) {
                for (limit, bytes) in [(usize::MAX, usize::MAX), (50, 9_000)] {
                    let page = model.shard.history(&model.rows, id, range, limit, bytes).unwrap();
                    assert_eq!(real.shard.history(&real.rows, id, range, limit, bytes).unwrap(), page);
                }
            }
            for (who, n) in (0..4).flat_map(|who| (0..90).map(move |n| (party(who), n))) {
                let find = |world: &World, device: &str, n, cid: &str| {
                    world.shard.find_sent(&world.rows, id, who, device, n, cid).unwrap()
                };
                for device in ["d0", "d"] {
                    assert_eq!(find(real, device, n + 1, ""), find(model, device, n + 1, ""));
                    let cid = format!("cid {n}");
                    assert_eq!(find(real, device, 0, &cid), find(model, device, 0, &cid));
                }
            }
        }
        for id in (0..AGENTS).map(AgentId) {
            assert_eq!(real.shard.agent(&real.rows, id).unwrap(), model.shard.agent(&model.rows, id).unwrap());
        }
        if real.shard.inbox_index.is_complete() {
            inbox::check(real, super::channels::LINKED + 1);
        }
        assert_eq!(real.shard.desk(&real.rows, SITE).unwrap(), model.shard.desk(&model.rows, SITE).unwrap());
        for kind in [
            ReportKind::Site,
            ReportKind::Team,
            ReportKind::Agent,
            ReportKind::Label,
            ReportKind::Bot,
            ReportKind::Entry,
        ] {
            let report = |world: &World| reports::hourly_sums(world, kind);
            assert_eq!(report(real), report(model));
        }
        let feed = |world: &World, after| world.shard.feed(&world.rows, SITE, after, 300, 90_000).unwrap();
        for after in [0, 100, 256, model.shard.feed_head()] {
            assert_eq!(feed(real, after), feed(model, after));
        }
        assert_eq!(waiting_mails(real, ONE), waiting_mails(model, ONE));
        assert_eq!(real.shard.outbox_targets(), model.shard.outbox_targets());
        assert_eq!(real.shard.clock_ms(), model.shard.clock_ms());
        assert_eq!(real.shard.recount_bytes(), real.shard.cached_bytes());
        assert_eq!(model.shard.recount_bytes(), model.shard.cached_bytes());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn outcomes_are_independent_of_checkpoints_evictions_and_restarts(
        steps in steps(),
        is_current in any::<bool>(),
    ) {
        let mut pair = Pair::new();
        if is_current {
            pair.step(Step::Upgrade(7));
        }
        for id in 0..SESSIONS {
            pair.step(Step::Open(id, 0));
        }
        for step in steps {
            pair.step(step);
        }
        pair.compare();
        pair.step(Step::Upgrade(3));
        pair.end_checkpoint(true);
        pair.real.checkpoint_and_evict();
        assert_eq!(pair.real.shard.dirty_bytes(), 0);
        pair.compare();
        pair.written = pair.log.len();
        pair.restart();
        pair.compare();
    }
}
