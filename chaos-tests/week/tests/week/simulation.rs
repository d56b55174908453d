//! Runs one seeded week in steps of five minutes, and passes everything that happens to the oracle.

use crate::customers::Reaction;
use crate::shards::START_MS;
use crate::site::{AGENTS, Site};
use fastrand::Rng;
use host::Host;
use proto::ids::SessionId;
use std::collections::BTreeMap;
use week::{DAY_MS, Entry, HOUR_MS, MINUTE_MS, Medium, Oracle, Presence, Row, TicketEvent, Violation};

#[derive(Debug, Clone, Copy)]
pub struct Plan {
    pub seed: u64,
    /// How many write during the week. For every ten of them, six more emails are queued before it.
    pub customers: usize,
    /// If false, the site stays at format version 5.
    pub is_upgraded: bool,
}

pub struct Week {
    pub site: Site,
    pub random: Rng,
    pub cases: Vec<Case>,
    pub ids: BTreeMap<SessionId, usize>,
    pub reactions: Vec<Reaction>,
    pub presence: BTreeMap<u64, Presence>,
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
    pub row: Row,
}

impl Week {
    pub fn run(plan: Plan) -> Week {
        let mut week = Week {
            site: Site::released(plan.seed),
            random: Rng::with_seed(plan.seed),
            cases: Vec::new(),
            ids: BTreeMap::new(),
            reactions: Vec::new(),
            presence: BTreeMap::new(),
            record: Vec::new(),
            violations: BTreeMap::new(),
            oracle: Oracle::default(),
        };
        if plan.is_upgraded && week.random.bool() {
            week.site.upgrade();
        }
        (0..plan.customers * 6 / 10).for_each(|_| week.arrive(&[Medium::VerifiedEmail, Medium::UnverifiedEmail]));
        if plan.is_upgraded {
            week.site.upgrade();
        }
        week.site.add_bot();
        let mut arrivals: Vec<u64> = (0..plan.customers).map(|_| week.random.u64(..7 * DAY_MS)).collect();
        // On the last two days, nobody writes, and the agents empty their lists.
        while week.elapsed_ms() < 9 * DAY_MS {
            let elapsed_ms = week.elapsed_ms();
            week.change_shifts(plan.seed);
            week.observe();
            if elapsed_ms < 7 * DAY_MS {
                week.react();
            }
            for _ in arrivals.extract_if(.., |at_ms| *at_ms <= elapsed_ms) {
                week.arrive(&[Medium::Chat, Medium::Whatsapp, Medium::VerifiedEmail, Medium::UnverifiedEmail]);
            }
            week.finish_step();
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
            self.site.run_silence_rules();
        }
        if self.elapsed_ms().is_multiple_of(DAY_MS) {
            self.cases.iter().for_each(|case| self.site.run_retention(case.session));
        }
        self.observe();
        self.site.shards.pass(MINUTE_MS);
        self.receive();
        self.observe();
        let lists = AGENTS.map(Some).into_iter().chain([None]);
        let listed = lists.flat_map(|agent| self.site.list(agent).into_iter().map(move |session| (session, agent)));
        self.note(Entry::Lists(listed.map(|(session, agent)| (self.ids[&session], agent)).collect()));
        self.site.shards.pass(4 * MINUTE_MS);
        self.observe();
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
            row: Row::default(),
        });
        id
    }

    pub fn happens(&mut self, id: usize, event: TicketEvent) {
        self.note(Entry::Ticket(id, event));
    }

    pub fn note(&mut self, entry: Entry) {
        for violation in self.oracle.check(self.site.shards.now_ms(), &entry) {
            self.violations.entry(violation.what).or_insert((self.record.len() + 1, violation));
        }
        self.record.push((self.elapsed_ms() / MINUTE_MS, entry));
    }

    /// Records what agents see of the tickets that have changed.
    fn observe(&mut self) {
        self.site.shards.settle();
        let changed = std::mem::take(&mut self.site.shards.0.lock().changed);
        for session in changed {
            let id = self.ids[&session];
            let row = self.site.row(session);
            if std::mem::replace(&mut self.cases[id].row, row) != row {
                self.happens(id, TicketEvent::Shown(row));
            }
        }
    }
}
