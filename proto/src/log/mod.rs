//! The commands in the Raft logs, and the events that they produce.

pub mod command;
mod event;
mod mail;
pub mod meta;
