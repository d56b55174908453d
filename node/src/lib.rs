//! The process of a node: HTTP, sockets, actors and commands. The crates `cluster` and `storage` do replication and storage.
//! Invariant: HTTP threads and the cluster's runtime meet only through bounded queues and short locks.

pub mod cli;
#[cfg(test)]
mod guide_tests;
pub(crate) mod peer_requests;
pub mod startup;
pub mod testing;
