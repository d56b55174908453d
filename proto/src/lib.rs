//! Every type that is stored or sent, and its encoding: ids, commands, frames between nodes, frames for clients.
//! Invariant: every later version can read what an earlier one has written.

pub mod client;
pub mod codec;
pub mod ids;
pub mod log;
pub mod model;
pub mod peer;
pub mod placement;
pub mod testing;
pub mod text;
pub mod variables;
pub mod version;
