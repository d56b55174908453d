//! What the Raft logs hold: commands, and the events that they become.

pub mod command;
mod event;
pub mod meta;
