//! Runs random scenarios with visitors, senders and agents on real shards, against a plain model of who is one
//! customer, who gets which email, and what an erasure covers. See docs/internals/testing.md.

#![cfg(test)]

mod actions;
mod check;
mod erasure;
mod leader;
mod model;
mod scenario;
mod seeds;
mod shards;
mod site;
mod upgrade;

use check::Check;
use parking_lot::RwLock;
use proto::testing::mutants;
use seeds::Suite;

/// A mutant is switched on for the whole process, so its test excludes the others.
static MUTANTS: RwLock<()> = RwLock::new(());
/// The search for a seed that catches a mutant ends at the first one.
const MUTANT_SEEDS_MAX: u64 = 5_000;

const SCENARIOS: Suite<actions::Action> = Suite { generate: actions::generate, run: scenario::run };
const UPGRADES: Suite<upgrade::Action> = Suite { generate: upgrade::generate, run: upgrade::run };

#[test]
fn seeded_scenarios_match_the_model() {
    let _shared = MUTANTS.read();
    SCENARIOS.run_selected_seeds();
}

#[test]
fn seeded_upgrades_send_waiting_replies_once() {
    let _shared = MUTANTS.read();
    UPGRADES.run_selected_seeds();
}

#[test]
fn each_rule_catches_its_mutant() {
    let _exclusive = MUTANTS.write();
    let expected = [
        ("typed-links", Check::OneCustomer),
        ("merge-copies", Check::OwnDetails),
        ("user-uses-linked-address", Check::Permitted),
        ("recheck-lost", Check::Emailed),
        ("confirmation-travels", Check::Isolated),
        ("failure-stays-queued", Check::FailureShown),
        ("erasure-skips-participants", Check::Erased),
    ];
    let mut survivors = Vec::new();
    for (name, check) in expected {
        let catches = |seed| {
            assert!(mutants::switch_on(name));
            let result = SCENARIOS.run_seed(seed);
            mutants::switch_off();
            // A fault of the product must not pass for the mutant.
            result.is_err_and(|found| found.check == check) && SCENARIOS.run_seed(seed).is_ok()
        };
        survivors.extend((!(0..MUTANT_SEEDS_MAX).any(catches)).then_some(name));
    }
    assert!(survivors.is_empty(), "{survivors:?}");
}
