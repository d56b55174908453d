//! Calls to other nodes, to the leaders of shards and to the meta group, shared by routes and sockets.

pub mod ask;
pub(crate) mod conversation_actions;
