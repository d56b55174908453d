//! Simulates a cluster of real nodes, without HTTP, on simulated machines, in one thread and from one seed.
//! `checkers` verifies the history, as for real runs.
//! Invariant: a seed always gives the same run, to the last event.

pub mod machine;

mod access;
mod bot;
mod consistency;
mod crash_at;
mod directory;
mod faults;
mod health;
mod kinds;
mod members;
mod node;
mod repairs;
mod replacements;
mod rules;
mod run;

pub use run::{Outcome, Settings, run};
