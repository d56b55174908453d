//! Chaos runs with real nodes: sets up machines, causes faults by a seed while people talk, and reports the result. `checkers` judges the history.
//! Invariant: however a run ends, it leaves no process, namespace, mount or loop device.

pub mod settings;

pub mod fault_kinds;

mod abilities;

mod stop;

mod supervisor;

mod machine;

mod admin;

mod ways;

mod observer;

mod health;

mod stage;

mod plan;

mod faults;

mod run;

mod verdict;

mod silences;

mod summary;

pub use abilities::Abilities;
pub use machine::ZONES;
pub use run::run;
pub use settings::{Ended, Settings};
pub use silences::sum;
