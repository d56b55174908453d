//! The building blocks of a node: settings, logs and metrics, errors, and small utilities.
//! Invariant: nothing here knows about routes, sockets or actors.

pub mod bare_node;
pub mod clock;
pub mod http;
pub mod isolation;
pub mod leader_tasks;
pub mod node_handle;
pub mod peer_request;
pub mod rate_limit_rules;
pub mod roles;
pub mod settings;
pub mod setup_link;
pub mod shedding;
pub mod sign_in;
pub mod supervisor;
pub mod telemetry;
pub mod unrecorded;
pub mod util;
