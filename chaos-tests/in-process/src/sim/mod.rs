//! Simulates a cluster of real nodes, without HTTP, on simulated machines, in one thread and from one seed. `checkers` judges the history, as for real runs.
//! Invariant: a seed always gives the same run, to the last event.

pub mod machine;

mod books;
mod bot;
mod crash_at;
mod faults;
mod health;
mod kinds;
mod members;
mod node;
mod repairs;
mod run;
mod ways;

pub use run::{Outcome, Settings, run};
