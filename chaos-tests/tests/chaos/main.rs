//! Tests that a short chaos run passes: a dozen faults on real nodes. `make chaos` runs longer ones.

use std::time::Duration;

use anyhow::ensure;
use harness::chaos::fault_kinds::Kind;
use harness::chaos::{Capabilities, RunOutcome, Settings, run};

const KINDS: [Kind; 12] = [
    Kind::KillLeader,
    Kind::KillMajority,
    Kind::KillAll,
    Kind::Stop,
    Kind::IsolateLeader,
    Kind::Bridge,
    Kind::Loss,
    Kind::PowerLossAll,
    Kind::FsyncEio,
    Kind::DiskFull,
    Kind::ClockJump,
    Kind::Wipe,
];

#[test]
fn a_dozen_mixed_faults_lose_and_duplicate_nothing() -> anyhow::Result<()> {
    let capabilities = Capabilities::detect();
    let mut supported_kinds = Vec::new();
    for kind in KINDS {
        match kind.possible(&capabilities) {
            Ok(()) => supported_kinds.push(kind),
            Err(reason) => println!("SKIPPED {}: {reason}", kind.name()),
        }
    }
    let dir = tempfile::tempdir()?;
    let outcome = run(Settings {
        seed: 20,
        faults_for: Duration::from_secs(150),
        faults_max: Some(KINDS.len() as u64),
        nodes: 3,
        sessions: 100,
        agents: 8,
        pace: Duration::from_millis(400),
        fault_duration_max: Duration::from_secs(6),
        required: supported_kinds.iter().map(|kind| (kind.name().to_owned(), 1)).collect(),
        kinds: supported_kinds,
        out: dir.path().to_path_buf(),
        command: "cargo nextest run -E 'test(a_dozen_mixed_faults)'".to_owned(),
    })?;
    if outcome != RunOutcome::Passed {
        // The report and the history are kept, so that the cause can be found.
        println!("kept: {}", dir.keep().display());
    }
    ensure!(outcome == RunOutcome::Passed, "the run ended as {outcome:?}; see the summary above");
    Ok(())
}
