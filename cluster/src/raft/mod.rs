//! Runs openraft, with one `Group` for each replica on this node, and connects it to our storage and links.
//! Invariant: openraft's types leave this folder only through `types`.

mod answers;
pub mod group;
pub mod inbound;
pub mod log_store;
pub mod network;
mod spare;
pub mod state_machine;
pub(crate) mod timers;
pub mod types;
pub mod wire;

pub use group::{Group, GroupConfig, Leadership};
pub use state_machine::{Core, Halt, Machine};

#[cfg(test)]
mod suite_tests;
