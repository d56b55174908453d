//! Tests that the encoding of every type in this crate never changes, and that corrupt bytes do no harm.
//! Other crates test their own rows, and `tags.rs` checks that none of them is missed.

#![allow(clippy::unwrap_used)]

mod cuts;
mod golden;
mod samples;

mod frozen;
mod hostile;
mod tags;

mod accounts;
mod arbitrary;
mod archive;
mod attachments;
mod audit;
mod automatic;
mod bots;
mod channels;
mod claims;
mod customers;
mod desk;
mod directory;
mod emails;
mod end_to_end;
mod expiry;
mod extensions;
mod handshake;
mod import;
mod meta;
mod outbox;
mod ownership;
mod participants;
mod readers;
mod report;
mod resources;
mod round_trips;
mod search;
mod threads;
mod tickets;
mod updates;
mod visitors;
mod webhooks;
