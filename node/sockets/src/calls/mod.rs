//! Calls to other nodes, to the leaders of shards and to the meta group, shared by routes and sockets.

pub mod agents;
pub mod ask;
pub mod client;
pub mod confirmed_logins;
pub mod conversation_actions;
pub mod inbound;
pub mod meta;
pub mod quorum;
pub mod session_list;
pub mod sessions;
pub mod shards;
pub mod ticket_numbers;
