//! Simulates a team's working week. See docs/internals/testing.md.

#![cfg(test)]

mod agents;
mod customers;
mod leader;
mod shards;
mod simulation;
mod site;
mod stories;

use parking_lot::RwLock;
use simulation::{Plan, Week};
use std::collections::BTreeSet;
use week::{Entry, Invariant};

/// A mutant is switched on for the whole process, so its test excludes the others.
static MUTANTS: RwLock<()> = RwLock::new(());

fn plan(seed: u64) -> Plan {
    Plan { seed, customers: 100, is_upgraded: true }
}

fn broken(plan: Plan) -> BTreeSet<Invariant> {
    Week::run(plan).violations.values().map(|(_, violation)| violation.invariant).collect()
}

/// Describes the failure with the fewest customers, by the record of its ticket.
fn shrink(plan: Plan) -> String {
    let smaller = [2, 5, 10, 25, 50].map(|customers| Plan { customers, ..plan });
    let plan = smaller.into_iter().find(|plan| !broken(*plan).is_empty()).unwrap_or(plan);
    let week = Week::run(plan);
    let (length, violation) = week.violations.values().min_by_key(|(length, _)| length).unwrap();
    let entries = week.record[..*length]
        .iter()
        .filter(|(_, entry)| matches!(entry, Entry::Ticket(id, _) if *id == violation.ticket));
    let lines: Vec<String> = entries.map(|entry| serde_json::to_string(entry).unwrap()).collect();
    format!("{plan:?}, minute {}: {violation:?}\n{}", week.record[length - 1].0, lines.join("\n"))
}

#[test]
fn seeded_weeks_keep_every_promise() {
    let _shared = MUTANTS.read();
    let number = |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let first = number("EVERDESK_FIRST_WEEK", 0);
    let plans = (first..first + number("EVERDESK_WEEKS", 30)).map(plan);
    let failures: Vec<String> = plans.filter(|plan| !broken(*plan).is_empty()).take(3).map(shrink).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn format_version_5_breaks_every_promise() {
    let _shared = MUTANTS.read();
    let violations = (0..2).flat_map(|seed| Week::run(Plan { is_upgraded: false, ..plan(seed) }).violations);
    let found: BTreeSet<_> = violations.map(|(what, (_, violation))| (violation.invariant, what)).collect();
    println!("{found:?}");
    assert_eq!(found.iter().map(|(invariant, _)| invariant).collect::<BTreeSet<_>>().len(), 6);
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
        ("gate-open", Invariant::Fitting),
    ];
    let mut survivors = Vec::new();
    for (name, invariant) in mutants {
        assert!(proto::testing::mutants::switch_on(name));
        survivors.extend((0..5).all(|seed| !broken(plan(seed)).contains(&invariant)).then_some(name));
    }
    proto::testing::mutants::switch_off();
    assert!(survivors.is_empty(), "{survivors:?}");
}
