//! Serves connected clients: the socket protocol, subscriptions to events, and the calls to shards and other nodes.
//! Invariant: nothing here depends on the listener that accepted a client, so the simulation runs the same code.

pub mod attachment_urls;
pub mod calls;
pub mod compression;
pub mod conditions;
pub mod connection;
pub mod identity;
pub mod notices;
pub mod push;
pub mod rate_limits;
pub mod reads;
pub mod site;
pub mod sla;
pub mod triggers;
