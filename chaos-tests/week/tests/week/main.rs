//! Simulates a team's working week. See docs/internals/testing.md.

#![cfg(test)]

mod agents;
mod bot;
mod customer_stories;
mod customers;
mod delivery;
mod devices;
mod gate_stories;
mod moves;
mod outsiders;
mod retention;
mod rules;
mod shards;
mod simulation;
mod site;
mod stories;

use parking_lot::RwLock;
use simulation::{Plan, Upgrade, Week};
use std::collections::BTreeMap;
use week::{Entry, Invariant};

/// A mutant is switched on for the whole process, so its test excludes the others.
static MUTANTS: RwLock<()> = RwLock::new(());

fn plan(seed: u64) -> Plan {
    let upgrade = [Upgrade::BeforeBacklog, Upgrade::BeforeMonday, Upgrade::Midweek][(seed % 3) as usize];
    Plan { seed, customers: 100, upgrade, stops_at: None }
}

/// Describes the failure with the fewest customers, by the record and the events of its ticket.
fn shrink(plan: Plan, what: &'static str) -> String {
    let run = |customers| {
        let plan = Plan { customers, stops_at: Some(what), ..plan };
        let week = std::panic::catch_unwind(|| Week::run(plan)).ok()?;
        week.violations.contains_key(what).then_some((plan, week))
    };
    let Some((plan, week)) = [1, 2, 3, 5, 8, 12, 20, 35, 60, plan.customers].into_iter().find_map(run) else {
        return format!("{plan:?} does not repeat");
    };
    let (length, violation) = week.violations[what];
    let is_related = |entry: &Entry| match entry {
        Entry::Ticket(id, _) => *id == violation.ticket,
        entry => matches!(entry, Entry::Upgraded),
    };
    let entries = week.record[..length].iter().filter(|(_, entry)| is_related(entry));
    let mut lines: Vec<String> = entries.map(|entry| serde_json::to_string(entry).unwrap()).collect();
    let events = week.site.shards.events(week.cases[violation.ticket].session);
    lines.extend(events.iter().map(|event| format!("{} {:?}", event.seq, event.body)));
    format!("{plan:?}, minute {}: {violation:?}\n{}", week.record[length - 1].0, lines.join("\n"))
}

#[test]
fn seeded_weeks_keep_every_promise() {
    let _shared = MUTANTS.read();
    let number = |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let first = number("EVERDESK_FIRST_WEEK", 0);
    let mut seeds: BTreeMap<&'static str, Vec<u64>> = BTreeMap::new();
    let mut panics = Vec::new();
    for seed in first..first + number("EVERDESK_WEEKS", 30) {
        let Ok(week) = std::panic::catch_unwind(|| Week::run(plan(seed))) else {
            panics.push(seed);
            continue;
        };
        // Later violations often follow from the first.
        if let Some((_, violation)) = week.violations.values().min_by_key(|(length, _)| *length) {
            seeds.entry(violation.what).or_default().push(seed);
        }
    }
    let failures: Vec<String> = seeds.iter().map(|(what, seeds)| shrink(plan(seeds[0]), what)).collect();
    assert!(seeds.is_empty() && panics.is_empty(), "{}\n\nseeds: {seeds:?}, panics: {panics:?}", failures.join("\n\n"));
}

#[test]
fn format_version_6_keeps_every_promise_with_ticket_ownership() {
    let _shared = MUTANTS.read();
    for seed in 0..2 {
        let week = Week::run(Plan { upgrade: Upgrade::Never, ..plan(seed) });
        assert!(week.violations.is_empty(), "{seed}: {:?}", week.violations);
    }
}

#[test]
fn each_promise_catches_its_mutant() {
    let _exclusive = MUTANTS.write();
    let mutants = [
        ("review-forgotten", Invariant::Seen),
        ("tickets-like-chats", Invariant::OneOwner),
        ("failure-hidden", Invariant::Delivered),
        ("reply-adds-customer", Invariant::Private),
        ("wait-restarts", Invariant::RealWait),
        ("expiry-ignores-customer", Invariant::Known),
        ("gate-open", Invariant::Fitting),
        ("merge-drops-wait", Invariant::Survives),
    ];
    let mut survivors = Vec::new();
    for (name, invariant) in mutants {
        assert!(proto::testing::mutants::switch_on(name));
        let breaks = |seed| Week::run(plan(seed)).violations.values().any(|(_, found)| found.invariant == invariant);
        survivors.extend((!(0..5).any(breaks)).then_some(name));
    }
    proto::testing::mutants::switch_off();
    assert!(survivors.is_empty(), "{survivors:?}");
}
