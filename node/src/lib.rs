//! The process of a node: HTTP, sockets, actors and commands. The crates `cluster` and `storage` do replication and storage.
//! Invariant: HTTP threads and the cluster's runtime meet only through bounded queues and short locks.

mod actors;
mod addresses;
pub mod admin;
pub mod agent;
pub mod api;
mod archive;
mod attachments;
pub mod audit;
pub mod auth;
pub mod backup;
mod blocklist;
mod business_hours;
mod circuit_breaker;
pub mod cli;
mod client_address;
pub mod config;
pub mod connection;
mod conversation_actions;
mod credentials;
pub mod data_dir;
mod disk_watch;
mod egress;
mod email;
mod founding;
#[doc(hidden)]
pub mod fuzzing;
pub mod gateway;
pub mod gauges;
mod geo;
pub mod health;
pub mod http;
mod label_names;
mod leader_history;
mod listener;
pub mod message_trace;
mod metric_aliases;
pub mod metric_recorder;
pub mod metrics;
mod notices;
mod passwords;
mod peer_watch;
pub mod push;
mod recent_figures;
mod repeated_lines;
mod retention;
pub mod run;
mod saved_text;
pub mod search;
pub mod session;
mod setup_link;
pub mod shard_calls;
#[cfg(feature = "sim")]
pub mod sim;
mod site_clock;
mod site_lists;
mod sparse_map;
mod tcp_connection;
mod tcp_watch;
pub mod telemetry;
#[cfg(test)]
mod test_node;
mod triggers;
mod visitor_identity;
mod visitor_login;
mod warnings;
mod webhooks;
