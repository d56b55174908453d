//! The actors of a shard's leader: one for each active visitor session (`session`), and one for each agent (`agent`).
//! `hooks` passes calls from the cluster to them. The rules that they apply are in the crate `chat`.
//! `transports` has the actor of each client's connection.

pub mod agent;
pub mod hooks;
mod registry;
mod session;
#[cfg(test)]
mod test_node;
pub mod transports;
