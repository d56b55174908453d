//! Replicates the cluster's data: raft groups, links between nodes, the meta group, and the routing of calls to
//! leaders.
//! Invariant: nothing is answered or pushed before the leader has applied it.

pub mod atomic_file;
mod blocking;
pub mod config;
#[doc(hidden)]
pub mod fuzzing;
pub mod hooks;
pub mod meta;
pub mod node;
pub mod offline;
pub mod raft;
pub mod router;
pub mod shard;
#[cfg(feature = "sim")]
pub mod sim;
pub mod tls;
pub mod transport;
mod vital;

pub use blocking::blocking;

#[cfg(test)]
mod bytes_tests;
