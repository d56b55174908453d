//! The process of a node: HTTP, sockets, actors and commands. The crates `cluster` and `storage` do replication and storage.
//! Invariant: HTTP threads and the cluster's runtime meet only through bounded queues and short locks.

pub mod admin;
pub mod agent;
pub mod api;
pub mod app;
mod archive;
mod attachments;
pub mod audit;
mod auth;
pub mod backup;
pub mod bots;
mod calls;
mod channels;
pub mod cli;
pub mod connection;
mod email;
mod extensions;
pub mod gateway;
pub mod health;
pub mod http;
mod leader_tasks;
pub mod node_handle;
mod notices;
mod passwords;
pub mod push;
pub mod rate_limits;
pub mod search;
pub mod session;
pub mod shard_calls;
mod site;
mod sla;
pub mod startup;
pub mod telemetry;
pub mod testing;
mod triggers;
pub mod util;
mod webhooks;
