//! Runs chaos tests on real nodes: sets up machines, injects seeded faults under a workload, and reports the result.
//! `checkers` verifies the history.
//! Invariant: however a run ends, it leaves no process, namespace, mount or loop device behind.

pub mod settings;

pub mod fault_kinds;

mod abilities;

mod stop;

mod supervisor;

mod machine;

mod admin;

mod access;

mod observer;

mod health;

mod testbed;

mod inbound;

mod plan;

mod faults;

mod run;

mod verdict;

mod silences;

mod summary;

pub use abilities::Capabilities;
pub use machine::ZONES;
pub use run::run;
pub use settings::{RunOutcome, Settings};
pub use silences::sum;
