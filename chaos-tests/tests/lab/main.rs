//! Tests the fault injection lab (`harness::lab`): its network, disk and clock faults must affect real nodes.
//! The tests run one at a time, and each removes the resources that it created.

mod rig;

mod network;

mod disks;

mod clocks;

mod leftovers;

#[path = "../cluster/bots/expanding_files.rs"]
mod expanding_files;
mod memory;

use std::sync::{Mutex, MutexGuard, PoisonError};

static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Serializes the tests, because two clusters at once would slow each other down on two cores.
fn exclusive() -> MutexGuard<'static, ()> {
    ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Reports a test as skipped when something that it needs is missing.
fn is_skipped(needs: &[Result<(), String>]) -> bool {
    let missing: Vec<&str> = needs.iter().filter_map(|need| need.as_ref().err()).map(String::as_str).collect();
    if !missing.is_empty() {
        harness::lab::skipped(&missing.join("; "));
    }
    !missing.is_empty()
}
