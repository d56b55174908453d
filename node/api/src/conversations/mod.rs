//! The routes that list, read, search and write conversations.

pub(crate) mod counts;
pub(crate) mod emails;
pub(crate) mod end_to_end;
mod event_writer;
pub mod events;
pub(crate) mod inbox;
pub(crate) mod reads;
pub(crate) mod search;
mod send_body;
pub(crate) mod tickets;
pub(crate) mod transcript;
pub(crate) mod views;
pub(crate) mod writes;
