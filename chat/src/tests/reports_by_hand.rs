//! Proves that rollups are correct by recounting random days independently, from the events and from the agents' state
//! after every command.

use super::reports::{act, agent, hourly_sums, label};
use super::world::*;
use crate::HistoryRange;
use proptest::prelude::*;
use proto::ids::{AgentId, SessionId};
use proto::log::command::{Command, Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::desk::SeatState;
use proto::peer::report::{HOUR_MS, Metrics, ReportKind, hour_of};
use std::collections::{BTreeMap, BTreeSet};

const SESSIONS: u128 = 3;
const AGENTS: u64 = 3;

#[derive(Debug, Clone)]
enum Step {
    Say(u128, Party),
    Close(u128, Party),
    Reassign(u128, u64),
    Release(u128, Party),
    Act(u128, Party, Act),
    Presence(u64, bool),
    State(u64, SeatState),
    Wait(u64),
    Deliver,
    DeliverAll,
    Tick,
    Evict,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let session = || 0..SESSIONS;
    let who = || prop_oneof![Just(Party::Visitor), Just(Party::System), (0..AGENTS).prop_map(agent)];
    let states = prop_oneof![Just(SeatState::Online), Just(SeatState::Busy), Just(SeatState::Away)];
    let acts = prop_oneof![
        2 => (0..3_u8, any::<bool>()).prop_map(|(name, on)| label(&format!("l{name}"), on)),
        1 => (1..4_u64, 1..9_u64).prop_map(|(conversation, hours)| Act::Snooze { conversation, until_ms: hours * HOUR_MS }),
        2 => (0..4_u64).prop_map(|conversation| Act::Reopen { conversation }),
        2 => (1..4_u64, 1..6_u8).prop_map(|(conversation, score)| Act::Rate { conversation, score, comment: String::new() }),
    ];
    let step = prop_oneof![
        10 => (session(), who()).prop_map(|(session, from)| Step::Say(session, from)),
        3 => (session(), who()).prop_map(|(session, by)| Step::Close(session, by)),
        2 => (session(), 0..AGENTS).prop_map(|(session, to)| Step::Reassign(session, to)),
        2 => (session(), who()).prop_map(|(session, by)| Step::Release(session, by)),
        6 => (session(), who(), acts).prop_map(|(session, from, act)| Step::Act(session, from, act)),
        4 => (0..AGENTS, any::<bool>()).prop_map(|(agent, on)| Step::Presence(agent, on)),
        2 => (0..AGENTS, states).prop_map(|(agent, state)| Step::State(agent, state)),
        5 => prop_oneof![Just(1), 1..900_000_u64, Just(HOUR_MS), Just(3 * HOUR_MS + 1)].prop_map(Step::Wait),
        5 => Just(Step::Deliver),
        5 => Just(Step::DeliverAll),
        2 => Just(Step::Tick),
        3 => Just(Step::Evict),
    ];
    prop::collection::vec(step, 1..90)
}

/// The statistics by kind, hour, and number or label.
type Totals = BTreeMap<(ReportKind, u32, String), Metrics>;

#[derive(Default)]
struct Model {
    totals: Totals,
    /// The state of each agent, and since when.
    seen: BTreeMap<AgentId, (u64, SeatState, u64)>,
}

impl Model {
    fn metrics(&mut self, kind: ReportKind, ms: u64, subject: String) -> &mut Metrics {
        self.totals.entry((kind, hour_of(ms), subject)).or_default()
    }

    /// Adds to the statistics of the site and of the agent.
    fn add(&mut self, ms: u64, agent: Option<AgentId>, add: impl Fn(&mut Metrics)) {
        add(self.metrics(ReportKind::Site, ms, String::new()));
        if let Some(agent) = agent {
            add(self.metrics(ReportKind::Agent, ms, agent.to_string()));
        }
    }

    fn add_to_labels(&mut self, ms: u64, labels: &BTreeSet<String>, add: impl Fn(&mut Metrics)) {
        labels.iter().for_each(|label| add(self.metrics(ReportKind::Label, ms, label.clone())));
    }

    /// Counts an agent's time hour by hour, because going minute by minute would be too slow.
    fn observe_agent(&mut self, world: &World, id: AgentId) {
        let now_ms = world.now_ms;
        let Some(view) = world.shard.agent(&world.rows, id).unwrap() else { return };
        let state = if view.online { view.state } else { SeatState::Offline };
        let next = (now_ms, state, view.open.len() as u64);
        let Some((mut from, state, open_count)) = self.seen.insert(id, next) else { return };
        while from < now_ms {
            let to = now_ms.min((from / HOUR_MS + 1) * HOUR_MS);
            for kind in [ReportKind::Agent, ReportKind::Site] {
                let subject = if kind == ReportKind::Agent { id.to_string() } else { String::new() };
                let metrics = self.metrics(kind, from, subject);
                match state {
                    SeatState::Online | SeatState::Unreachable => metrics.online_ms += to - from,
                    SeatState::Busy => metrics.busy_ms += to - from,
                    SeatState::Away => metrics.away_ms += to - from,
                    SeatState::Offline => {}
                }
                metrics.load_ms += open_count * (to - from);
                if kind == ReportKind::Agent {
                    metrics.concurrent_max = metrics.concurrent_max.max(open_count);
                }
            }
            from = to;
        }
    }
}

/// The state of a conversation, derived from its events.
#[derive(Default)]
struct Conversation {
    is_open: bool,
    opened_ms: u64,
    /// When it was opened, as long as no agent has written.
    first_ms: Option<u64>,
    unanswered_since_ms: Option<u64>,
    waiting_since_ms: Option<u64>,
    assignee: Option<AgentId>,
    snoozed: Option<AgentId>,
    /// True if an agent had it, or if it was reopened.
    is_served: bool,
    last: Option<AgentId>,
    rated: Option<(u8, Option<AgentId>)>,
    labels: BTreeSet<String>,
    /// The statistics since it was opened. They are added to its labels when it is closed.
    for_labels: Metrics,
}

impl Conversation {
    fn replay(&mut self, model: &mut Model, event: &Event) {
        let now = event.ts_ms;
        match &event.body {
            EventBody::Message { from, .. } => self.message(model, now, *from),
            EventBody::Assigned { agent, .. } => {
                if let Some(before) = self.assignee {
                    model.add(now, Some(before), |metrics| metrics.transferred += 1);
                }
                let waited = self.waiting_since_ms.take().map(|since| now - since);
                (self.assignee, self.last, self.is_served, self.snoozed) = (Some(*agent), Some(*agent), true, None);
                model.add(now, Some(*agent), |metrics| {
                    metrics.assigned += 1;
                    waited.into_iter().for_each(|ms| metrics.wait.add_coarse(ms));
                });
                waited.into_iter().for_each(|ms| self.for_labels.wait.add_sum(1, ms, ms));
            }
            EventBody::Queued { .. } => {
                if let Some(before) = self.assignee.take() {
                    model.add(now, Some(before), |metrics| metrics.requeued += 1);
                }
                (self.snoozed, self.waiting_since_ms) = (None, Some(now));
            }
            EventBody::Closed { .. } => self.closed(model, now),
            EventBody::Act { from, act, .. } => self.act(model, now, *from, act),
            EventBody::Gone
            | EventBody::Erased { .. }
            | EventBody::BotRecord { .. }
            | EventBody::BotTurn(_)
            | EventBody::Private(_)
            | EventBody::Encrypted(_)
            | EventBody::Headers(_)
            | EventBody::Delivery(_) => {}
        }
    }

    fn message(&mut self, model: &mut Model, now: u64, from: Party) {
        match from {
            Party::System | Party::Bot(_) => model.add(now, None, |metrics| metrics.from_system += 1),
            Party::Visitor => {
                if !self.is_open {
                    let (first_ms, waiting_since_ms) = (Some(now), Some(now));
                    *self = Conversation {
                        is_open: true,
                        opened_ms: now,
                        first_ms,
                        waiting_since_ms,
                        ..Conversation::default()
                    };
                    model.add(now, None, |metrics| metrics.opened += 1);
                }
                model.add(now, self.assignee, |metrics| metrics.from_visitors += 1);
                self.for_labels.from_visitors += 1;
                self.unanswered_since_ms.get_or_insert(now);
            }
            Party::Agent(_) => {
                let (first_response_ms, response_ms) = (self.first_ms.take(), self.unanswered_since_ms.take());
                let (first_response_ms, response_ms) =
                    (first_response_ms.map(|since| now - since), response_ms.map(|since| now - since));
                model.add(now, self.assignee, |metrics| {
                    metrics.from_agents += 1;
                    first_response_ms.into_iter().for_each(|ms| metrics.first_response.add_coarse(ms));
                    response_ms.into_iter().for_each(|ms| metrics.response.add_coarse(ms));
                });
                self.for_labels.from_agents += 1;
                first_response_ms.into_iter().for_each(|ms| self.for_labels.first_response.add_coarse(ms));
                response_ms.into_iter().for_each(|ms| self.for_labels.response.add_sum(1, ms, ms));
            }
        }
    }

    fn closed(&mut self, model: &mut Model, now: u64) {
        let assignee = self.assignee.take().or(self.snoozed.take());
        let (lasted, is_abandoned) = (now - self.opened_ms, !self.is_served);
        let is_unanswered = !is_abandoned && self.first_ms.is_some();
        let add = |metrics: &mut Metrics| {
            metrics.closed += 1;
            metrics.unanswered += u64::from(is_unanswered);
            if is_abandoned {
                metrics.abandoned += 1;
                metrics.abandonment.add_coarse(lasted);
            } else {
                metrics.resolution.add_coarse(lasted);
            }
        };
        model.add(now, assignee, add);
        model.add_to_labels(now, &self.labels, |metrics| {
            add(metrics);
            metrics.merge(&self.for_labels);
        });
        self.for_labels = Metrics::default();
        (self.is_open, self.waiting_since_ms, self.unanswered_since_ms) = (false, None, None);
        if is_unanswered {
            self.first_ms = None;
        }
    }

    fn act(&mut self, model: &mut Model, now: u64, from: Party, act: &Act) {
        match act {
            Act::Label { label, on: true } if self.labels.insert(label.clone()) => {
                model.add(now, None, |metrics| metrics.labelled += 1);
                model.add_to_labels(now, &BTreeSet::from([label.clone()]), |metrics| metrics.labelled += 1);
            }
            Act::Label { label, on: false } => drop(self.labels.remove(label)),
            Act::Snooze { .. } => self.snoozed = self.assignee.take().or(self.snoozed),
            Act::Reopen { conversation: 0 } => {
                *self = Conversation { is_open: true, opened_ms: now, ..Conversation::default() };
                model.add(now, None, |metrics| metrics.opened += 1);
            }
            // The agent wakes their snoozed conversation. The next event records that it is queued.
            Act::Reopen { .. } if self.snoozed.is_some() => {}
            Act::Reopen { .. } => {
                let Party::Agent(agent) = from else { return };
                (self.is_open, self.opened_ms, self.waiting_since_ms, self.is_served) = (true, now, Some(now), true);
                model.add(now, Some(agent), |metrics| metrics.reopened += 1);
            }
            Act::Rate { score, .. } => {
                let before = self.rated;
                let rated_agent = before.map_or(self.last, |(_, rated_agent)| rated_agent);
                let add = |metrics: &mut Metrics| {
                    before.into_iter().for_each(|(score, _)| metrics.scores[usize::from(score) - 1] -= 1);
                    metrics.scores[usize::from(*score) - 1] += 1;
                };
                model.add(now, rated_agent, add);
                model.add_to_labels(now, &self.labels, add);
                self.rated = Some((*score, rated_agent));
            }
            _ => {}
        }
    }
}

struct Day {
    world: World,
    model: Model,
    count: u64,
}

impl Day {
    fn apply(&mut self, command: Command) {
        self.world.apply(command);
        (0..AGENTS).for_each(|id| self.model.observe_agent(&self.world, AgentId(id)));
    }

    fn deliver(&mut self) -> bool {
        let me = self.world.shard.me;
        let after = self.world.shard.last_applied_mail_seq(me);
        let Some((seq, message)) = self.world.shard.outbox(&self.world.rows, me, after, 1).unwrap().pop() else {
            return false;
        };
        self.apply(Command::DeliverMail { from: me, seq, message });
        self.apply(Command::OutboxAcked { to: me, upto: seq });
        true
    }

    fn step(&mut self, step: Step) {
        self.count += 1;
        let cid = self.count.to_string();
        match step {
            Step::Say(session_id, from) => self.apply(send_with_cid(session_id, from, &cid, "text")),
            Step::Close(session_id, by) => self.apply(close(session_id, by)),
            Step::Reassign(session_id, to) => {
                self.apply(Command::Reassign { session: session(session_id), agent: AgentId(to) })
            }
            Step::Release(session_id, by) => {
                self.apply(Command::Release { session: session(session_id), by, seen: u64::MAX / 4, team: None });
            }
            Step::Act(session_id, from, mut action) => {
                if let Act::Snooze { until_ms, .. } = &mut action {
                    *until_ms += self.world.now_ms;
                }
                self.apply(act(session_id, from, &cid, action));
            }
            Step::Presence(id, on) => self.apply(presence(id, on)),
            Step::State(id, state) => self.apply(Command::AgentState { agent: AgentId(id), state }),
            Step::Wait(ms) => self.world.now_ms += ms,
            Step::Deliver => drop(self.deliver()),
            Step::DeliverAll => while self.deliver() {},
            Step::Tick => self.apply(Command::Tick),
            Step::Evict => self.world.checkpoint_and_evict(),
        }
    }

    /// The statistics from the rollups.
    fn reported(&self) -> Totals {
        let mut totals = Totals::new();
        for kind in [ReportKind::Site, ReportKind::Agent, ReportKind::Label] {
            for sum in hourly_sums(&self.world, kind) {
                let subject = match kind {
                    ReportKind::Agent => AgentId(sum.id as u64).to_string(),
                    _ => sum.label,
                };
                totals.insert((kind, sum.stretch, subject), sum.metrics);
            }
        }
        totals.retain(|_, metrics| *metrics != Metrics::default());
        totals
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn rollups_match_an_independent_count_of_the_events(
        steps in steps(), version in prop_oneof![Just(1_u16), Just(3)],
    ) {
        let mut day = Day { world: World::single_shard(), model: Model::default(), count: 0 };
        day.apply(Command::SetShardVersion { version });
        (0..SESSIONS).for_each(|id| day.apply(open(id)));
        (0..AGENTS).for_each(|id| day.apply(login(id)));
        for step in steps {
            day.step(step);
        }
        (0..AGENTS).for_each(|id| day.model.observe_agent(&day.world, AgentId(id)));
        for id in (0..SESSIONS).map(SessionId) {
            let page = day.world.shard.history(&day.world.rows, id, HistoryRange::After(0), usize::MAX, usize::MAX);
            let mut replayed = Conversation::default();
            page.unwrap().unwrap().events.iter().for_each(|event| replayed.replay(&mut day.model, event));
        }
        let mut totals = std::mem::take(&mut day.model.totals);
        totals.retain(|_, metrics| *metrics != Metrics::default());
        let reported = day.reported();
        for (key, metrics) in &totals {
            prop_assert_eq!(reported.get(key), Some(metrics), "{:?}", key);
        }
        prop_assert_eq!(reported.len(), totals.len());
        day.world.checkpoint_and_evict();
        prop_assert_eq!(day.reported(), reported);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_report_count_matches_its_drilldown_list(steps in steps()) {
        let mut day = Day { world: World::single_shard(), model: Model::default(), count: 0 };
        day.apply(Command::SetShardVersion { version: 5 });
        (0..SESSIONS).for_each(|id| day.apply(open(id)));
        (0..AGENTS).for_each(|id| day.apply(login(id)));
        for step in steps {
            day.step(step);
        }
        super::reports_drilldown::assert_lists_match_figures(&day.world);
    }
}
