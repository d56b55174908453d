//! Runs one seeded week in steps of five minutes, and passes everything that happens to the oracle.

use crate::customers::Reaction;
use crate::shards::START_MS;
use crate::site::{AGENTS, Site};
use fastrand::Rng;
use host::Host;
use proto::ids::SessionId;
use std::collections::{BTreeMap, BTreeSet};
use week::{DAY_MS, Entry, HOUR_MS, MINUTE_MS, Medium, Oracle, Presence, Row, State, TicketEvent, Violation};

#[derive(Debug, Clone, Copy)]
pub struct Plan {
    pub seed: u64,
    /// How many write during the week. For every ten of them, six more emails are queued before it.
    pub customers: usize,
    pub upgrade: Upgrade,
    /// The week ends with the step in which this violation occurs.
    pub stops_at: Option<&'static str>,
}

/// When the site leaves format version 6.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Upgrade {
    BeforeBacklog,
    BeforeMonday,
    /// During working hours, between the agents' replies and their delivery.
    Midweek,
    /// The site has turned on ticket ownership instead.
    Never,
}

pub struct Week {
    pub site: Site,
    pub random: Rng,
    pub cases: Vec<Case>,
    pub ids: BTreeMap<SessionId, usize>,
    pub reactions: Vec<Reaction>,
    /// Pairs of tickets that one customer has opened.
    pub duplicates: Vec<[usize; 2]>,
    /// The customers who have a saved detail.
    pub known: BTreeSet<String>,
    pub presence: BTreeMap<u64, Presence>,
    /// When the midweek upgrade is due. Until then, violations do not count.
    pub upgrade_ms: Option<u64>,
    /// Each entry with its minute.
    pub record: Vec<(u64, Entry)>,
    /// The first violation of each kind, with the length of the record at that point.
    pub violations: BTreeMap<&'static str, (usize, Violation)>,
    oracle: Oracle,
}

/// A ticket, as the people in it remember it.
pub struct Case {
    pub session: SessionId,
    pub customer: String,
    pub medium: Medium,
    pub original: Option<usize>,
    /// The seq of the newest email that no agent has answered, and the people on it.
    pub email: Option<(u64, Vec<String>)>,
    pub is_spam: bool,
    pub has_moved: bool,
    pub has_expired: bool,
    pub row: Row,
}

impl Case {
    /// Whether it is a customer's email thread.
    pub fn is_email(&self) -> bool {
        matches!(self.medium, Medium::VerifiedEmail | Medium::UnverifiedEmail)
    }
}

impl Week {
    pub fn run(plan: Plan) -> Week {
        let mut week = Week {
            site: Site::released(plan.seed),
            random: Rng::with_seed(plan.seed),
            cases: Vec::new(),
            ids: BTreeMap::new(),
            reactions: Vec::new(),
            duplicates: Vec::new(),
            known: BTreeSet::new(),
            presence: BTreeMap::new(),
            upgrade_ms: None,
            record: Vec::new(),
            violations: BTreeMap::new(),
            oracle: Oracle::default(),
        };
        match plan.upgrade {
            Upgrade::BeforeBacklog => week.site.upgrade(),
            Upgrade::Midweek => {
                let minute = 9 * 60 + week.random.u64(..5 * 60);
                week.upgrade_ms = Some(week.random.u64(..3) * DAY_MS + minute * MINUTE_MS);
            }
            Upgrade::Never => week.site.turn_on_ownership(),
            Upgrade::BeforeMonday => {}
        }
        (0..plan.customers * 6 / 10).for_each(|_| week.arrive(&[Medium::VerifiedEmail, Medium::UnverifiedEmail]));
        if plan.upgrade == Upgrade::BeforeMonday {
            week.site.upgrade();
        }
        week.site.add_bot();
        let mut arrivals: Vec<u64> = (0..plan.customers).map(|_| week.random.u64(..7 * DAY_MS)).collect();
        // On the last two days, nobody writes, and the agents empty their lists.
        while week.elapsed_ms() < 9 * DAY_MS {
            let elapsed_ms = week.elapsed_ms();
            week.change_shifts(plan.seed);
            week.observe();
            week.move_tickets();
            week.use_second_devices();
            if elapsed_ms < 7 * DAY_MS {
                week.react();
            }
            for _ in arrivals.extract_if(.., |at_ms| *at_ms <= elapsed_ms) {
                week.arrive(&[Medium::Chat, Medium::Whatsapp, Medium::VerifiedEmail, Medium::UnverifiedEmail]);
            }
            week.finish_step();
            if plan.stops_at.is_some_and(|what| week.violations.contains_key(what)) {
                return week;
            }
        }
        week.note(Entry::End);
        week
    }

    fn finish_step(&mut self) {
        self.site.run_event_rules();
        self.observe();
        self.work();
        self.site.run_event_rules();
        if self.elapsed_ms().is_multiple_of(3 * HOUR_MS) {
            self.site.run_timed_rules();
        }
        self.observe();
        if self.elapsed_ms().is_multiple_of(DAY_MS / 2) {
            self.run_retention();
        }
        if self.upgrade_ms.is_some_and(|at_ms| at_ms <= self.elapsed_ms()) {
            self.upgrade();
        }
        self.site.shards.pass(MINUTE_MS);
        self.receive();
        self.observe();
        let lists = AGENTS.map(Some).into_iter().chain([None]);
        let listed = lists.flat_map(|agent| self.site.list(agent).into_iter().map(move |session| (session, agent)));
        self.note(Entry::Lists(listed.map(|(session, agent)| (self.ids[&session], agent)).collect()));
        self.site.shards.pass(4 * MINUTE_MS);
        self.observe();
    }

    fn run_retention(&mut self) {
        for session in self.site.run_retention() {
            if let Some(id) = self.ids.get(&session) {
                self.cases[*id].has_expired = true;
            }
        }
        self.note(Entry::RetentionRan);
        for id in 0..self.cases.len() {
            if self.cases[id].row.state != State::Closed {
                self.read_panel(id);
            }
        }
        // Reading all rows takes a while.
        if self.elapsed_ms() > 4 * DAY_MS && self.elapsed_ms().is_multiple_of(DAY_MS) {
            self.note(Entry::Stored(self.site.stored_details()));
        }
        self.observe();
    }

    fn upgrade(&mut self) {
        self.upgrade_ms = None;
        self.note(Entry::Upgraded);
        self.site.upgrade();
        self.observe();
    }

    pub fn read_panel(&mut self, id: usize) {
        if self.cases[id].medium != Medium::Forward {
            self.happens(id, TicketEvent::PanelShowed(self.site.panel(self.cases[id].session)));
        }
    }

    pub fn elapsed_ms(&self) -> u64 {
        self.site.shards.now_ms() - START_MS
    }

    pub fn percent(&mut self, percent: u8) -> bool {
        self.random.u8(..100) < percent
    }

    pub fn open(&mut self, session: SessionId, customer: String, medium: Medium) -> usize {
        let id = self.cases.len();
        assert!(self.ids.insert(session, id).is_none(), "two tickets share a session");
        self.happens(id, TicketEvent::Opened { customer: customer.clone(), medium });
        self.cases.push(Case {
            session,
            customer,
            medium,
            original: None,
            email: None,
            is_spam: false,
            has_moved: false,
            has_expired: false,
            row: Row::default(),
        });
        id
    }

    pub fn happens(&mut self, id: usize, event: TicketEvent) {
        self.note(Entry::Ticket(id, event));
    }

    pub fn note(&mut self, entry: Entry) {
        for violation in self.oracle.check(self.site.shards.now_ms(), &entry) {
            if self.upgrade_ms.is_none() {
                self.violations.entry(violation.what).or_insert((self.record.len() + 1, violation));
            }
        }
        self.record.push((self.elapsed_ms() / MINUTE_MS, entry));
    }

    /// Records what agents see of the tickets that have changed.
    pub fn observe(&mut self) {
        self.site.shards.settle();
        let changed = std::mem::take(&mut self.site.shards.0.lock().changed);
        for session in changed {
            let Some(&id) = self.ids.get(&session) else { continue };
            let row = self.site.row(session);
            if self.cases[id].row != row {
                self.cases[id].row = row.clone();
                self.happens(id, TicketEvent::Shown(row));
            }
        }
    }
}
