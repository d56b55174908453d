//! The top crate of a node: the command line and startup, which assemble the `node-*` crates into one process. The
//! crates `cluster` and `storage` provide replication and storage.
//! Invariant: HTTP threads and the cluster's runtime interact only through bounded queues and short locks.

pub mod cli;
#[cfg(test)]
mod guide_tests;
pub(crate) mod peer_requests;
pub mod startup;
pub mod testing;
