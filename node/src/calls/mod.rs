//! Calls to other nodes, to the leaders of shards and to the meta group, shared by routes and sockets.

pub(crate) mod agents;
pub mod ask;
pub(crate) mod client;
pub(crate) mod conversation_actions;
pub(crate) mod meta;
pub(crate) mod quorum;
pub(crate) mod session_list;
pub(crate) mod sessions;
pub(crate) mod shards;
