//! The routes that list, read, search and write conversations.

pub mod counts;
pub mod emails;
pub mod end_to_end;
mod event_writer;
pub mod events;
pub mod export;
pub mod fuzzing;
pub mod inbox;
mod leaders;
pub mod pane;
pub mod reads;
pub mod search;
mod send_body;
mod ticket_body;
mod ticket_creation;
mod ticket_list;
mod ticket_moves;
pub mod tickets;
mod time_range;
pub mod transcript;
pub mod views;
pub mod writes;
